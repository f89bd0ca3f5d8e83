package broker

// input is state that only a client's reader goroutine uses.
type input struct {
	postponed  bool    // the backlog may not be empty
	acked      bool    // acknowledgements have made room in the send window, and the writer was not woken yet
	replied    bool    // answers are queued, and the writer was not woken yet
	submitted  bool    // something after CONNECT has been submitted
	packet     int32   // bytes of PoolIncomingBytes that the present packet holds
	call       *call   // reused for hook calls; nil before the first
	lastExpiry *uint32 // the session expiry interval in DISCONNECT; nil if it had none
}
