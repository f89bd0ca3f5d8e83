package api

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// clients returns the ids of a list.
func (c caller) clients(query string) string {
	c.t.Helper()
	var ids []string
	for _, row := range get[inspect.List[inspect.Client]](c, "/v1/clients?"+query).Data {
		ids = append(ids, row.ClientID)
	}
	return strings.Join(ids, " ")
}

func (c caller) subscriptions(query string) string {
	c.t.Helper()
	var all []string
	for _, row := range get[inspect.List[inspect.Subscription]](c, "/v1/subscriptions?"+query).Data {
		all = append(all, fmt.Sprint(row.ClientID, "@", row.Node, ":", row.Topic))
	}
	return strings.Join(all, " ")
}

func TestClientsOfAllNodes(t *testing.T) {
	t.Parallel()
	c, nodes := start(t, cluster.Config{Nodes: 4, Flags: []string{"--node-timeout=0"}})
	nodes[1].expect("POST /v1/users", `{"name": "alice", "password": "secret", "is_superuser": true}`, 200, "alice")
	nodes[0].enter(mqtt.Connect{ClientID: "d", Version: mqtt.V311, CleanStart: true, KeepAlive: 600},
		"x", "y", "$share/g/t/#")
	local := nodes[1].enter(mqtt.Connect{
		ClientID:       "b",
		HasUsername:    true,
		Username:       "alice",
		HasPassword:    true,
		Password:       []byte("secret"),
		ReceiveMaximum: 2,
	}, "t/+")
	nodes[2].enter(mqtt.Connect{ClientID: "c", SessionExpiry: 3600}, "t/1").Close()
	lasting := nodes[3].enter(mqtt.Connect{
		ClientID: "a", SessionExpiry: 3600, ReceiveMaximum: 1, Will: &mqtt.Will{Topic: "w", Payload: []byte("bye")},
	}, "t/#", "+/2")
	kit.Await(t, "c to sleep", func() bool { return nodes[2].clients("conn_state=disconnected") == "c" })
	for i := range 5 {
		nodes[2].expect("POST /v1/publish", fmt.Sprintf(`{"topic": "t/1", "qos": 1, "payload": "m%d"}`, i), 200, "")
	}
	for _, p := range []*kit.Peer{local, local, lasting} {
		next[*mqtt.Publish](t, p)
	}
	local.Send(&mqtt.Publish{Topic: "nowhere", QoS: 1, PacketID: 1})
	next[*mqtt.Puback](t, local)
	for _, n := range nodes {
		n.sync()
	}
	for _, n := range nodes[1:3] {
		for query, want := range map[string]string{
			"":                                      "a b c d",
			"order=desc":                            "d c b a",
			"limit=3&page=2":                        "d",
			"limit=2&page=3":                        "",
			"node=3":                                "a",
			"clientid=c":                            "c",
			"like_clientid=b":                       "b",
			"username=alice":                        "b",
			"like_username=lic":                     "b",
			"conn_state=connected":                  "a b d",
			"proto_ver=4":                           "d",
			"clean_start=false":                     "a b",
			"ip_address=127.0.0.0/8":                "a b d",
			"ip_address=192.0.2.7":                  "",
			"lte_connected_at=2001-01-01T00:00:00Z": "",
			"sort=node":                             "d b c a",
			"sort=connected_at":                     "c d b a",
			"sort=mqueue_len&order=desc":            "c a b d",
			"sort=username":                         "a c d b",
			"sort=subscriptions_cnt&order=desc&limit=1": "d",
			"sort=recv_msg":     "a c d b",
			"sort=inflight_cnt": "c a b d",
			"sort=send_msg":     "c a b d",
		} {
			equal(t, query, n.clients(query), want)
		}
		for query, want := range map[string]string{
			"match_topic=t/2":           "d@0:$share/g/t/# a@3:+/2 a@3:t/# b@1:t/+",
			"clientid=d&page=2&limit=2": "d@0:y",
			"share_group=g":             "d@0:$share/g/t/#",
			"topic=t/1":                 "c@2:t/1",
			"node=1":                    "b@1:t/+",
			"qos=2":                     "",
		} {
			equal(t, query, n.subscriptions(query), want)
		}
	}

	a, b := get[inspect.ClientDetail](nodes[0], "/v1/clients/a"), get[inspect.ClientDetail](nodes[0], "/v1/clients/b")
	equal(t, "a", []any{
		a.Node, a.Persistent, a.Queued, a.Queue[0].Payload, a.Flights[0].Awaits,
		a.Flights[0].Message.Payload, a.Will.Payload, a.SubscriptionList[1].Topic,
	},
		[]any{3, true, 4, "m1", "PUBACK", "m0", "bye", "t/#"})
	equal(t, "b", []any{
		b.Username, fmt.Sprint(b.IPAddress, ":", b.Port), b.Queue[0].Payload, len(b.Flights),
		b.Received, b.Sent, b.SubscriptionList[0].Topic,
	},
		[]any{"alice", local.LocalAddr().String(), "m2", 2, uint64(1), uint64(2), "t/+"})
	asleep := get[inspect.ClientDetail](nodes[0], "/v1/clients/c")
	equal(t, "c", []any{
		asleep.Connected, len(asleep.Queue), asleep.ExpiresAt.After(b.ConnectedAt.Add(59 * time.Minute)),
	}, []any{false, 5, true})
	seen := nodes[0].as(viewer).expect("GET /v1/clients/a", "", 200, "hidden")
	if bytes.Contains(seen, []byte(`"payload"`)) {
		t.Errorf("a viewer sees %s", seen)
	}

	nodes[0].expect("DELETE /v1/clients/c", "", 404, "CLIENTID_NOT_FOUND")
	command(t, "disconnect", "c", "--session", "--admin-addr", nodes[0].Admin)
	nodes[0].expect("DELETE /v1/clients/c?session=true", "", 404, "CLIENTID_NOT_FOUND")
	nodes[0].expect("DELETE /v1/clients/a?session=true", "", 204, "")
	equal(t, "a is told", next[*mqtt.Disconnect](t, lasting).Code, mqtt.AdministrativeAction)
	nodes[0].expect("GET /v1/clients/a", "", 404, "CLIENTID_NOT_FOUND")
	equal(t, "without the sessions", nodes[0].clients(""), "b d")

	c.Kill(1)
	list := get[inspect.List[inspect.Client]](nodes[0], "/v1/clients")
	equal(t, "with a node down", []any{
		list.Data[0], len(list.Meta.Silent), list.Meta.Silent[0].Node, list.Meta.Index > a.Meta.Index,
	},
		[]any{inspect.Client{ClientID: "b", Node: 1, Connected: true}, 1, 1, true})
	equal(t, "nodes that answer", len(get[inspect.Nodes](nodes[0], "/v1/nodes").Data), 3)
	kit.Await(t, "the member to be missed", func() bool {
		return !get[admin.MemberList](nodes[0], "/v1/members").Members[1].Connected
	})
	kit.Await(t, "a history with the messages", func() bool {
		return slices.ContainsFunc(get[inspect.History](nodes[0], "/v1/history").Data, func(p inspect.Point) bool {
			return p.Received > 0 && p.OrderP50 > 0
		})
	})
}

func TestAnyNameFitsInAPath(t *testing.T) {
	t.Parallel()
	_, nodes := start(t, cluster.Config{Nodes: 1})
	n := nodes[0]
	for _, name := range []string{
		"..", ".", "/", "a//b/", "%2F", "a?b=c", "<b>ü</b>", " ", strings.Repeat("ü", 32_000),
	} {
		n.enter(mqtt.Connect{ClientID: name})
		equal(t, "client", get[inspect.ClientDetail](n, "/v1/clients/"+segment(name)).ClientID, name)
		n.expect("DELETE /v1/clients/"+segment(name), "", 204, "")
		n.expect("POST /v1/publish", fmt.Sprintf(`{"topic": %q, "payload": "x", "retain": true}`, name), 200, "")
		equal(t, "topic", get[inspect.Message](n, "/v1/retained/"+segment(name)).Topic, name)
		n.expect("DELETE /v1/retained/"+segment(name), "", 204, "")
		n.expect("DELETE /v1/retained/"+segment(name), "", 404, "NOT_FOUND")
	}
	n.expect("DELETE /v1/clients/%00?session=true", "", 404, "")
	n.expect("DELETE /v1/clients", "", 405, "want GET")
	n.expect("GET /v1/client", "", 404, "openapi.json")
	for request, text := range map[string]string{
		"clients?limit=0":               "from 1 to 10000",
		"clients?page=400000":           "filter",
		"clients?user=a":                "username",
		"clients?sort=x":                "recv_rate",
		"clients?ip_address=x":          "prefix",
		"clients?node=1&node=2":         "one value",
		"clients?clientid=%zz":          "percent",
		"subscriptions?match_topic=%23": "without",
		"retained?filter=a%23":          "topic filter",
		"topics?prefix=a":               "slash",
		"messages?filter=$share/g/a":    "topic filter",
	} {
		n.expect("GET /v1/"+request, "", 400, text)
	}
}
