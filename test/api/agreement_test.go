package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestAgreement(t *testing.T) {
	t.Parallel()
	_, nodes := start(t, cluster.Config{Nodes: 4})
	a, b := nodes[0], nodes[3]

	const bid = `{"topic": "bid", "payload": "1", "retain": true, "if": ["absent"]`
	first := decode[admin.Published](t, a.expect("POST /v1/publish", bid+`, "once": "x"}`, 200, ""))
	version := fmt.Sprint(first.Index)
	equal(t, "the latest version", get[inspect.Message](b, "/v1/retained/bid?latest=true").Version, version)
	equal(t, "a repetition", decode[admin.Published](t, b.expect("POST /v1/publish", bid+`, "once": "x"}`, 200, "")),
		first)
	unmet := decode[admin.Error](t, b.expect("POST /v1/publish", bid+"}", 409, "CONDITION_FAILED"))
	equal(t, "the refusal", unmet.Failed+" "+unmet.Version, "absent "+version)
	b.expect("POST /v1/publish", `{"topic": "bid", "if": ["perhaps"]}`, 400, "want absent")
	bulk := b.expect("POST /v1/publish/bulk", `[{"topic": "a"}, {"topic": "a", "if": ["perhaps"]}, {"topic": "a"}]`,
		200, "want absent")
	equal(t, "the messages around a refused one", strings.Count(string(bulk), `"index"`), 2)
	b.expect("POST /v1/publish", `{"topic": "bid", "if": [""`+strings.Repeat(`, ""`, 16)+"]}", 400, "17 conditions")
	b.expect("POST /v1/publish", `{"topic": "bid", "if": "absent"}`, 400, "if cannot be")
	b.expect("POST /v1/publish", `{"topic": "bid", "delay": "soon"}`, 400, "delay: want")
	b.expect("POST /v1/publish", `{"topic": "$foxmq/delay/0/$foxmq/durable/a", "payload": "free"}`,
		400, "reserved for programs")
	b.expect("POST /v1/publish", `{"topic": "$foxmq/delay/0/a"}`, 200, "")
	b.expect("GET /v1/retained/none?latest=true", "", 404, "")
	m := b.watch("filter=bid&retained=true&sender=true")()
	if !strings.HasPrefix(m.From, inspect.OwnClients) || m.Properties.User != nil {
		t.Errorf("with its sender: %+v", m)
	}

	checkAtomicPublishes(t, a, b)
	checkOwnedValues(t, a, b)

	a.expect("POST /v1/publish", `{"topic": "later", "delay": "2h"}`, 200, "")
	a.expect("POST /v1/publish", `{"topic": "sooner", "payload": "abc", "delay": "1h", "timer": "t"}`, 200, "")
	timers := get[inspect.TimerList](a, "/v1/timers?limit=1")
	if len(timers.Timers) != 1 || timers.Total != 2 || timers.Timers[0].Name != "t" || timers.Timers[0].Size != 3 {
		t.Fatalf("got %+v", timers)
	}
	next := get[inspect.TimerList](a, "/v1/timers?cursor="+timers.Cursor)
	if len(next.Timers) != 1 || next.Timers[0].Topic != "later" || next.Cursor != "" {
		t.Errorf("the next page: %+v", next)
	}
	a.expect("GET /v1/timers?cursor=1-2x", "", 400, "previous page")
	b.expect(fmt.Sprint("DELETE /v1/timers/", timers.Timers[0].ID), "", 204, "")
	b.expect(fmt.Sprint("DELETE /v1/timers/", timers.Timers[0].ID), "", 404, "")
	listed := command(t, "timers", "--admin-addr", b.Admin, "--admin-token", b.token)
	if !strings.Contains(listed, "later") || strings.Contains(listed, "sooner") {
		t.Errorf("foxmq timers:\n%s", listed)
	}

	b.enter(mqtt.Connect{ClientID: "owner", KeepAlive: 600}, "$foxmq/claim/task/1",
		"$foxmq/claim/task/2", "$foxmq/claim/zone")
	a.enter(mqtt.Connect{ClientID: "heir", KeepAlive: 600}, "$foxmq/claim/task/1")
	a.as(viewer).expect("GET /v1/messages?filter=$foxmq/claim/zone", "", 400, "")
	for _, filter := range []string{"presence/#", "holder/+", "claim/zone", "result", "snapshot"} {
		a.expect("PUT /v1/queues/q", `{"filter": "$foxmq/`+filter+`"}`, 400, "only subscribers get")
	}
	page := get[inspect.ClaimList](a, "/v1/claims?prefix=task/&limit=1")
	c := page.Claims[0]
	if page.Total != 3 || c.Name != "task/1" || c.Holder != "owner" ||
		c.Node != 3 || c.Waiting != 1 || c.Lease != 1203 {
		t.Errorf("got %+v", page)
	}
	page = get[inspect.ClaimList](a, "/v1/claims?prefix=task/&cursor="+page.Cursor)
	if len(page.Claims) != 1 || page.Claims[0].Name != "task/2" {
		t.Errorf("the next page: %+v", page)
	}
	if listed := command(t, "claims", "z", "--admin-addr", a.Admin,
		"--admin-token", a.token); strings.Count(listed, "owner") != 1 {
		t.Errorf("foxmq claims:\n%s", listed)
	}

	a.expect("DELETE /v1/claims/task/1", "", 404, "disconnect its holder")
	a.expect("DELETE /v1/claims/task/+", "", 404, "without wildcards")
	a.expect("DELETE /v1/clients/owner", "", 204, "")
	a.as(viewer).expect("DELETE /v1/claims/zone", "", 403, "")
	a.expect("DELETE /v1/claims/zone", "", 204, "")
	listed = command(t, "claims", "--release", "task/1", "--admin-addr", a.Admin, "--admin-token", a.token)
	if !strings.Contains(listed, "heir") {
		t.Errorf("after the release:\n%s", listed)
	}
}

func checkAtomicPublishes(t *testing.T, a, b caller) {
	const route = "POST /v1/publish/atomic"
	const pair = `{"if": ["absent pair/b"], "reply": true, "messages": [
		{"topic": "pair/a", "payload": "/w==", "payload_encoding": "base64", "retain": true},
		{"topic": "pair/b", "payload": "2", "retain": true, "properties": {"content_type": "text/plain"}}]`

	at := decode[[]admin.Published](t, a.as(publisher).expect(route+"?qos=1", pair+`, "once": "p"}`, 200, ""))
	if len(at) != 2 {
		t.Fatalf("got %+v", at)
	}
	second := get[inspect.Message](b, "/v1/retained/pair/b?latest=true")
	equal(t, "the second version", second.Version, fmt.Sprint(at[1].Index, ".", at[1].Number))
	equal(t, "its QoS", second.QoS, 1)
	equal(t, "its content type", second.Properties.ContentType, "text/plain")
	equal(t, "the first payload", get[inspect.Message](b, "/v1/retained/pair/a").Payload, "/w==")

	equal(t, "a repetition", decode[[]admin.Published](t, b.expect(route, pair+`, "once": "p"}`, 200, ""))[1], at[1])
	unmet := decode[admin.Error](t, b.expect(route, pair+"}", 409, "CONDITION_FAILED"))
	equal(t, "the refusal", unmet.Failed+" "+unmet.Version, "absent pair/b "+second.Version)

	for body, text := range map[string]string{
		`null`: "messages: want at least one",
		`{"messages": [{"topic": "$foxmq/durable/a"}]}`:    "messages[0].topic",
		`{"messages": [{"topic": "a", "until": "1s"}]}`:    "messages[0].until",
		`{"if": ["absent"], "messages": [{"topic": "a"}]}`: "must name its topic",
	} {
		b.expect(route, body, 400, text)
	}
	b.expect(route+"?qos=3", pair+"}", 400, "qos: want")
}

func checkOwnedValues(t *testing.T, a, b caller) {
	a.expect("POST /v1/publish", `{"topic": "owned", "payload": "1", "until": "1h"}`, 200, "")
	equal(t, "the end", get[inspect.Message](b, "/v1/retained/owned?latest=true").Until, "time")

	next := b.watch("filter=owned&retained=true")
	equal(t, "the value", next().Payload, "1")
	a.expect("POST /v1/publish", `{"topic": "owned", "payload": "2", "until": "1ms"}`, 200, "")
	equal(t, "the new value", next().Payload, "2")
	equal(t, "the size of the deletion", next().Size, 0)
	b.expect("GET /v1/retained/owned?latest=true", "", 404, "")

	a.expect("POST /v1/publish", `{"topic": "owned", "payload": "1", "until": "connection"}`, 400, "until: want a dur")
	a.expect("POST /v1/publish", `{"topic": "owned", "payload": "1", "until": "0s"}`, 400, "above 0")
	a.expect("POST /v1/publish", `{"topic": "$foxmq/until/1/$foxmq/durable/a", "payload": "1"}`, 400, "REFUSED")
}
