package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// operatorOf returns an operator whose commands go to the handler.
func operatorOf(t *testing.T, handler http.HandlerFunc) *operator {
	node := httptest.NewServer(handler)
	t.Cleanup(node.Close)
	return &operator{t: t, admin: node.Listener.Addr().String()}
}

func TestARepairTakesSeveralRequests(t *testing.T) {
	answers := map[string]string{"0": `{"messages": 1024, "continue": 7}`, "7": `{"messages": 6}`}
	o := operatorOf(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, answers[r.URL.Query().Get("continue")])
	})

	o.expect("discarded: 1030", "queue", "purge", "q")
	o.expect("sent again: 1030", "queue", "resend", "q")
}

func TestAContinuedPurgeLeavesLaterJobs(t *testing.T) {
	o := newOperator(t)
	o.run("queue", "set", "q", "t")
	c := kit.Connect(t, o.Addr(0), mqtt.Connect{CleanStart: true})
	for range 1099 {
		c.MustSend(&mqtt.Publish{Topic: "t"})
	}
	c.Expect("PUBACK", &mqtt.Publish{Topic: "t", QoS: 1, PacketID: 1})

	// The jobs of a new queue are numbered from 1.
	request, _ := http.NewRequest(http.MethodPost, "http://"+o.admin+"/v1/queues/q/purge?continue=10", nil)
	request.Header.Set("Authorization", "Bearer "+operatorToken)
	response, err := http.DefaultClient.Do(request)
	kit.Must(t, err)
	response.Body.Close()

	o.expect("discarded: 1090", "queue", "purge", "q") // more than one batch
}

func TestTheQueueOfAnOlderNodeIsNotTakenForNew(t *testing.T) {
	o := operatorOf(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			w.WriteHeader(http.StatusMethodNotAllowed)
			fmt.Fprint(w, `{"code": "METHOD_NOT_ALLOWED", "message": "want PUT or DELETE"}`)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	})

	o.expect("", "queue", "set", "q", "t")
}
