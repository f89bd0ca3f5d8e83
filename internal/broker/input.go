package broker

// input is the remaining data of a client's reader goroutine.
type input struct {
	postponed  bool    // the backlog may not be empty
	acked      bool    // the window may have places that the writer does not know of
	replied    bool    // and there may be answers
	submitted  bool    // something after CONNECT has been submitted
	packet     int32   // bytes of PoolIncomingBytes that the present packet holds
	call       *call   // of hooks, used again and again; nil: none yet
	lastExpiry *uint32 // the session expiry interval that DISCONNECT brought; nil: none
}
