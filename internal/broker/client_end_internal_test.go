package broker

import (
	"io"
	"os"
	"syscall"
	"testing"
)

func TestAHoldersDepartureIsUrgentDependingOnItsCause(t *testing.T) {
	for name, test := range map[string]struct {
		ends                     []error
		will, disconnect, urgent bool
	}{
		"closed":                 {ends: []error{io.EOF}},
		"closed, with a will":    {ends: []error{io.EOF}, will: true},
		"DISCONNECT":             {ends: []error{errDisconnect}, disconnect: true},
		"DISCONNECT with a will": {ends: []error{errDisconnect}, disconnect: true, will: true, urgent: true},
		"silent":                 {ends: []error{os.ErrDeadlineExceeded}, urgent: true},
		"the socket has failed":  {ends: []error{io.EOF, syscall.ETIMEDOUT}, urgent: true},
	} {
		c := &client{endMatters: test.will}
		c.claiming.Store(&claiming{})
		for _, err := range test.ends {
			c.noteEnd(err)
		}
		if got := c.endIsUrgent(test.disconnect); got != test.urgent {
			t.Errorf("%s: urgent is %v", name, got)
		}
	}
}
