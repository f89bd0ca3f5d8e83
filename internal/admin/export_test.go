package admin

// Close closes the listener if Run is never called.
func (s *Server) Close() error { return s.listener.Close() }
