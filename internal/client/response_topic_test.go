package client

import "testing"

func TestAResponseTopicLendsNoRights(t *testing.T) {
	for name, want := range map[string]bool{
		"a":                           true,
		"foxmq/bob/client/go/1/reply": true,
		"$foxmq/client/p/1/reply":     true,
		"$election/results":           true,
		"shop/durable/goods":          true,
		"$to/bob/reply":               true,
		"$bots/client/go/1/reply":     true,

		"$foxmq/atomic":                  false,
		"$foxmq/first/a":                 false,
		"$foxmq/durable/d":               false,
		"$foxmq/resend/cloud":            false,
		"$foxmq/refused/cloud/1":         false,
		"$SYS/broker/connection/p/state": false,
		"foxmq//durable/d":               false,
		"foxmq/bob/durable/d":            false,
		"own/durable/d":                  false,
		"$election/other/durable/d":      false,
	} {
		for _, delay := range []string{"", "$delayed/1/", "$delayed/1/$delayed/2/"} {
			if got := IsForReplies(delay+name, "own/"); got != want {
				t.Errorf("%s is for replies: %v", delay+name, got)
			}
		}
	}
}
