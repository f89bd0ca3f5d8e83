package connectors

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/foxmq/foxmq/internal/bridge/builtin"
	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/kafka"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

func TestKcatAgrees(t *testing.T) {
	remotes.Need(t, "kcat")
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		kcat := func(input string, args ...string) string {
			cmd := exec.CommandContext(kit.Context(t), "kcat", append(args, "-q", "-b", s.Addr)...)
			cmd.Stdin, cmd.Stderr = strings.NewReader(input), t.Output()
			out, err := cmd.Output()
			kit.Must(t, err)
			return string(out)
		}
		kit.Must(t, s.Cluster.CreateTopic("in", 2, nil))
		b.from("in")
		conn, _ := b.receive()
		batch := records(1, 2)
		batch[0].Time, batch[1].Target = time.Unix(4e9, 5), remotes.Refused // which leaves aborted transactions behind
		send(t, conn, batch...)
		equal(t, kcat("", "-C", "-e", "-t", "out", "-f", "%k %s %T %h"),
			"k/1 1 4000000000000 foxmq-id=1-0-ab00000000000000,"+
				"foxmq-index=1,foxmq-time=2096-10-02T07:06:40.000000005Z,foxmq-via=c1,mqtt-client-id=alice,mqtt-topic=k/1,mqtt-qos=1")

		kcat("lamp:on\n", "-P", "-t", "in", "-K:", "-H", "mqtt-topic=a/b", "-H", "binary=\xff", "-H", "mqtt-qos=9")
		m := b.expect("on")[0]
		equal(t, []any{m.Key, m.Topic, m.QoS, userProperties(&m.Message)},
			[]any{"lamp", "a/b", byte(1), []string{"binary=%FF", "foxmq-encoded=binary"}})
	})
}

func TestKafkaSizes(t *testing.T) {
	each(t, "kafka plain-kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		kit.Must(t, s.Cluster.CreateTopic("out", 1, map[string]string{"max.message.bytes": "1000"}))
		b.set(`compression = "none"`)
		batch := records(1, 30) // too large together
		batch[10].Payload, batch[11].Payload, batch[12].Target = make([]byte, 2000), make([]byte, 2<<20), "a/b"
		equal(t, send(t, b.dial(), batch...), []uint64{11, 12, 13})
		arrived(t, s, slices.Delete(batch, 10, 13)...)
	})
}

func TestKafkaPassesAMissingTopic(t *testing.T) {
	each(t, "kafka plain-kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		batch := records(1, 3)
		batch[0].Target, batch[2].Target = "missing", "forbidden" // as by brokers that do not list a user's rights
		forbidden := s.Cluster.Fault(kfake.Fault{
			Keys: []kmsg.Key{kmsg.Produce}, Topic: "forbidden", Err: kerr.TopicAuthorizationFailed, Count: -1,
		})
		hidden, conn := s.Hide("missing"), b.dial()
		_, err := trySend(t, conn, batch...)
		fails(t, err, "topic missing")
		arrived(t, s, batch[1])
		hidden.Remove()
		forbidden.Remove()
		send(t, conn, batch[0], batch[2])
		arrived(t, s, batch...)
	})
}

func TestKafkaStoresThePositionsOfTopicsThatPass(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		s.Hide("missing")
		conn, batch := b.dial(), records(1, 5)
		batch[1].Target, batch[4].Target = "missing", "other"
		send(t, conn, batch[0])
		_, err := trySend(t, conn, batch[1:]...)
		fails(t, err, "topic missing")
		conn = b.dial()
		equal(t, conn.Committed(), batch[0].ID)
		equal(t, conn.(connector.PartialCommitter).TargetPositions(),
			map[string]connector.RecordID{"out": batch[3].ID, "other": batch[4].ID})
		b.Rules = "by which the record that waits goes to out"
		equal(t, len(b.dial().(connector.PartialCommitter).TargetPositions()), 0)
	})
}

func TestKafkaPassesForbiddenTopics(t *testing.T) {
	t.Parallel()
	acl := func(resource kmsg.ACLResourceType, name string, right kmsg.ACLOperation) kfake.ACL {
		return kfake.ACL{
			Resource:  resource,
			Name:      name,
			Pattern:   kmsg.ACLResourcePatternTypeLiteral,
			Operation: right,
			Allow:     true,
		}
	}
	const topic, everything = kmsg.ACLResourceTypeTopic, kmsg.ACLOperationAll
	s := remotes.Kafka(t, kfake.EnableSASL(), kfake.EnableACLs(),
		kfake.SeedTopics(1, "out", "readable", "writable", "hidden"), kfake.User("PLAIN", "u", "p",
			acl(topic, "out", everything), acl(topic, "readable", kmsg.ACLOperationRead),
			acl(topic, "writable", kmsg.ACLOperationWrite),
			acl(kmsg.ACLResourceTypeGroup, "*", everything), acl(kmsg.ACLResourceTypeTransactionalId, "*", everything)))
	b := newBridge(t, "kafka", fmt.Sprintf(`brokers = [%q]; username = "u"; password.file = "p"`, s.Addr),
		"hidden", "writable", "out")
	b.file("p", "p")
	b.Cluster = "c2"
	told := b.listen()
	b.receive()
	b.Cluster = "c1"
	batch := records(1, 4)
	batch[0].Target, batch[1].Target, batch[2].Target = "readable", "writable", "hidden"
	outcomes, err := b.dial().Send(kit.Context(t), batch, batch[3].ID)
	kit.Must(t, errors.Join(err, outcomes[3]))
	for i, want := range []string{"permission Write", "permission Read", "TOPIC_AUTHORIZATION_FAILED"} {
		fails(t, outcomes[i], want)
		equal(t, connector.Refused(outcomes[i]), false)
	}
	told.await("topic hidden", "TOPIC_AUTHORIZATION_FAILED")
	told.await("topic writable", "TOPIC_AUTHORIZATION_FAILED")
	b.expect("4")
}

func TestKafkaReadsATopicWhenItAppears(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		b.from("late", "in")
		s.Put("late", "b")
		s.Put("in", "a")
		hidden, told := s.Hide("late"), b.listen()
		b.receive()
		b.expect("a")
		told.await("topic late", "UNKNOWN_TOPIC")
		hidden.Remove()
		b.expect("a", "b")
		told.await("topic late", "")
	})
}

// Brokers are upgraded and downgraded. An owner of an older release leaves offsets, but no note.
func TestKafkaBeginsToReportTopicIDs(t *testing.T) {
	t.Parallel()
	const with, without = 12, 9 // versions of Metadata
	for name, steps := range map[string][]int16{"up": {without, with, without, with}, "down": {with, without, with}} {
		for _, older := range []bool{false, true} {
			t.Run(fmt.Sprint(name, older), func(t *testing.T) {
				t.Parallel()
				s := remotes.Kafka(t)
				b := newBridge(t, "kafka", fmt.Sprintf("brokers = [%q]", s.Addr), "in")
				b.Out = false
				var version atomic.Int32
				s.Cluster.ControlKey(kmsg.ApiVersions.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
					s.Cluster.KeepControl()
					release, response := kversion.V3_7_0(), r.ResponseKind().(*kmsg.ApiVersionsResponse)
					if version.Load() == without {
						release = kversion.V2_7_0()
					}
					release.EachMaxKeyVersion(func(key, most int16) {
						response.ApiKeys = append(response.ApiKeys,
							kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: most})
					})
					return response, nil, true
				})
				var want []string
				read := func() {
					want = append(want, fmt.Sprint(len(want)))
					s.Put("in", want[len(want)-1])
					_, stop := b.receive()
					b.expect(want...)
					stop()
				}
				for i, step := range steps {
					version.Store(int32(step))
					if read(); i == 0 {
						equal(t, strings.HasPrefix(b.inbox()[0].Source, fmt.Sprintf("in/%x/", [16]byte{})),
							step == without)
					}
					if i == 0 && older {
						b.note = ""
					}
				}
				kit.Must(t, s.Cluster.DeleteTopic("in"))
				kit.Must(t, s.Cluster.CreateTopic("in", 4, nil))
				s.Client = s.NewClient()
				read()
				equal(t, b.inbox()[0].Source != b.inbox()[len(steps)].Source, true)
			})
		}
	}
}

func TestKafkaSinceInTheFuture(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		b.from("in")
		b.set("since = 2090-01-01T00:00:00Z")
		s.Put("in", "before")
		fetches := s.Cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Observe: true, Count: -1})
		b.receive()
		kit.Await(t, "a fetch", func() bool { return fetches.Hits() > 1 })
		s.Put("in", "today")
		then := &kgo.Record{
			Topic:     "in",
			Key:       []byte("key"),
			Value:     []byte("then"),
			Timestamp: time.Date(2090, 1, 1, 0, 0, 0, 0, time.UTC),
		}
		kit.Must(t, s.Client.ProduceSync(kit.Context(t), then).FirstErr())
		s.Put("in", "after")
		b.expect("then", "after")
	})
}

func TestKafkaTellsOfDeletedRecords(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		kit.Must(t, s.Cluster.CreateTopic("in", 1, nil))
		b.from("in")
		told := b.listen()
		s.Put("in", "old", "a")
		kit.Must(t, s.Cluster.DeleteRecords("in", 0, 1))
		_, stop := b.receive()
		b.expect("a")
		stop()
		s.Put("in", "b", "c")
		s.Put("in", "d")
		kit.Must(t, s.Cluster.DeleteRecords("in", 0, 4))
		b.receive()
		b.expect("a", "d")
		told.await("losses", "[topic in: 2]")
	})
}

func TestKafkaRefusesTheCompression(t *testing.T) {
	each(t, "kafka plain-kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		for _, code := range []*kerr.Error{kerr.UnsupportedForMessageFormat, kerr.UnsupportedCompressionType} {
			fault := s.Cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: code, Count: -1})
			outcomes, err := b.dial().Send(kit.Context(t), records(1, 1), record(1).ID)
			fails(t, err, "set the key compression to none")
			equal(t, outcomes, connector.Unsent(1))
			fault.Remove()
		}
	})
}

func TestKafkaRefusesTheUserAndNoRecord(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		for key, code := range map[kmsg.Key]*kerr.Error{
			kmsg.Metadata:           kerr.TopicAuthorizationFailed,
			kmsg.AddPartitionsToTxn: kerr.TopicAuthorizationFailed,
			kmsg.Produce:            kerr.ClusterAuthorizationFailed,
			kmsg.AddOffsetsToTxn:    kerr.TransactionalIDAuthorizationFailed,
			kmsg.TxnOffsetCommit:    kerr.GroupAuthorizationFailed,
		} {
			conn := b.dial()
			fault := s.Cluster.Fault(kfake.Fault{Keys: []kmsg.Key{key}, Err: code, Count: -1})
			outcomes, err := conn.Send(kit.Context(t), records(1, 1), record(1).ID)
			fails(t, errors.Join(err, outcomes[0]), code.Message)
			equal(t, connector.Finished(outcomes[0]), false)
			fault.Remove()
		}
		send(t, b.dial(), record(1))
		arrived(t, s, record(1))
	})
}

func TestKafkaNamesWhyItRepeatsRecords(t *testing.T) {
	each(t, "plain-kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		s.Cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.NotEnoughReplicas, Count: -1})
		b.set(`timeout = "500ms"`)
		kit.Await(t, "the code", func() bool {
			return strings.Contains(fmt.Sprint(b.attempt()), "NOT_ENOUGH_REPLICAS")
		})
	})
}

func TestLibrdkafkaMock(t *testing.T) {
	t.Parallel()
	for _, transactions := range []bool{true, false} {
		t.Run(fmt.Sprint(transactions), func(t *testing.T) {
			t.Parallel()
			addr := librdkafka(t)
			b := newBridge(t, "kafka", fmt.Sprintf("brokers = [%q]; transactions = %v", addr, transactions))
			batch := records(1, 3)
			for i := range batch {
				batch[i].Key = "k"
			}
			send(t, b.dial(), batch[:2]...)
			send(t, b.dial(), batch[2])
			out, err := exec.CommandContext(kit.Context(t), "kcat", "-q", "-b", addr,
				"-C", "-c", "3", "-t", "out").Output()
			kit.Must(t, err)
			equal(t, string(out), "1\n2\n3\n")
			b.from("out")
			b.Cluster = "c2"
			b.OnProblem = func(subject string, cause error) {
				if cause != nil {
					t.Errorf("%s: %v", subject, cause)
				}
			}
			b.receive()
			equal(t, b.expect("1", "2", "3")[2].Topic, "k/3")
		})
	}
}

// librdkafka runs the mock broker of that library, which listens on loopback, and returns
// its address.
func librdkafka(t *testing.T) (addr string) {
	remotes.Need(t, "kcat")
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	kit.Must(t, err)
	defer log.Close()
	cmd := exec.Command("kcat", "-P", "-t", "idle", "-b", "", "-X", "test.mock.num.brokers=1") // the mock replaces -b
	cmd.Stderr = log
	_, err = cmd.StdinPipe() // it runs until that is closed
	kit.Must(t, err)
	err = cmd.Start()
	kit.Must(t, err)
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	kit.Await(t, "the mock's address", func() bool {
		text, _ := os.ReadFile(log.Name())
		if found := regexp.MustCompile(`replaced with (127\.0\.0\.1:\d+)\s`).FindSubmatch(text); found != nil {
			addr = string(found[1])
		}
		return addr != ""
	})
	return addr
}

func TestKafkaIsNotReadyAtOnce(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		for key, err := range map[kmsg.Key]*kerr.Error{
			kmsg.InitProducerID: kerr.ConcurrentTransactions, kmsg.AddOffsetsToTxn: kerr.ConcurrentTransactions,
			kmsg.TxnOffsetCommit: kerr.CoordinatorLoadInProgress, kmsg.Produce: kerr.NotEnoughReplicasAfterAppend,
		} {
			s.Cluster.Fault(kfake.Fault{Keys: []kmsg.Key{key}, Err: err})
		}
		send(t, b.dial(), records(1, 20)...)
		s.Cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetFetch}, Err: kerr.UnstableOffsetCommit})
		equal(t, b.dial().Committed(), record(20).ID)
		arrived(t, s, records(1, 20)...)
	})
}

func TestKafkaTopicCreatedAgain(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		b.from("in")
		s.Put("in", "a", "b")
		_, stop := b.receive()
		b.expect("a", "b")
		stop()
		kit.Must(t, s.Cluster.DeleteTopic("in"))
		kit.Must(t, s.Cluster.CreateTopic("in", 4, nil))
		s.Client = s.NewClient()
		s.Put("in", "c")
		told := b.listen()
		b.receive()
		b.expect("a", "b", "c")
		told.await("rollbacks", "1 topic in")
	})
}

func TestKafkaWithoutTransactions(t *testing.T) {
	t.Parallel()
	versions := kversion.V3_0_0()
	versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), -1)
	b := newBridge(t, "kafka", fmt.Sprintf("brokers = [%q]", remotes.Kafka(t, kfake.MaxVersions(versions)).Addr))
	fails(t, b.attempt(), "set transactions = false")
	b.set("transactions = false")
	kit.Must(t, b.attempt())
}

func TestKafkaLogin(t *testing.T) {
	t.Parallel()
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		s := remotes.Kafka(t, kfake.EnableSASL(), kfake.Superuser(mechanism, "u", "right"))
		b := newBridge(t,
			"kafka", fmt.Sprintf(`brokers = [%q]; sasl = %q; username = "u"; password.file = "p"`, s.Addr, mechanism))
		b.file("p", "wrong")
		fails(t, b.attempt(), "")
		b.file("p", "\ufeffright\r\n")
		kit.Must(t, b.attempt())
	}
}

// BenchmarkKafka commits transactions of 1,000 records. The broker's work is included.
func BenchmarkKafka(b *testing.B) {
	dial, err := builtin.Load(&kafka.Settings{Brokers: []string{remotes.Kafka(b).Addr}}, connector.Bridge{Out: true})
	kit.Must(b, err)
	conn, err := dial(b.Context(), always)
	kit.Must(b, err)
	defer conn.Close()
	batch := records(1, 1000)
	for b.Loop() {
		_, err := conn.Send(b.Context(), batch, connector.RecordID{})
		kit.Must(b, err)
	}
}
