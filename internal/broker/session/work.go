package session

// Work marks the client as a worker of work queues. The state machine sends a worker only a few jobs until it learns their
// outcome. So from now on every report is urgent, and lists refusals separately.
func (s *Session[M]) Work() { s.works = true }

// Refuse completes a message at QoS 1 whose PUBACK has a reason code of 0x80 or above.
func (s *Session[M]) Refuse(id uint16) error {
	before := len(s.report.Done)
	err := s.PubAck(id)
	if s.works {
		s.report.Refused = append(s.report.Refused, s.report.Done[before:]...)
	}
	return err
}

// popped adds a job that was taken from the queue to the report, if no acknowledgement will come because it is at QoS 0. A
// withheld job counts as refused, so that another client gets it.
func (s *Session[M]) popped(e *Entry[M]) {
	if e.QoS == 0 {
		s.report.Done = append(s.report.Done, e.Number)
	}
	if e.Withheld {
		s.report.Refused = append(s.report.Refused, e.Number)
	}
}
