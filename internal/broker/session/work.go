package session

// Work says that the client takes jobs from work queues. The stream sends only a few before it hears what became of them, so every
// report is urgent from now on, and tells refusals apart.
func (s *Session[M]) Work() { s.works = true }

// Refuse is PubAck for a reason code of 0x80 and above.
func (s *Session[M]) Refuse(id uint16) error {
	before := len(s.report.Done)
	err := s.PubAck(id)
	if s.works {
		s.report.Refused = append(s.report.Refused, s.report.Done[before:]...)
	}
	return err
}

// popped reports a numbered entry that was taken from the queue, if no acknowledgement will come because it is a job at QoS 0. A job
// that is withheld counts as refused, so that another client gets it.
func (s *Session[M]) popped(e *Entry[M]) {
	if e.QoS == 0 {
		s.report.Done = append(s.report.Done, e.Number)
	}
	if e.Withheld {
		s.report.Refused = append(s.report.Refused, e.Number)
	}
}
