package sides

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/foxmq/foxmq/internal/bridge/kafka"
	"github.com/foxmq/foxmq/internal/bridge/side"
	"github.com/foxmq/foxmq/test/kit"
)

func TestKcatAgrees(t *testing.T) {
	Need(t, "kcat")
	each(t, "kafka", func(t *testing.T, s *KafkaServer, b *bridge) {
		kcat := func(input string, args ...string) string {
			cmd := exec.CommandContext(kit.Context(t), "kcat", append(args, "-q", "-b", s.Addr)...)
			cmd.Stdin, cmd.Stderr = strings.NewReader(input), t.Output()
			out, err := cmd.Output()
			must(t, err)
			return string(out)
		}
		must(t, s.Cluster.CreateTopic("in", 2, nil))
		b.from("in")
		conn, _ := b.receive()
		batch := records(1, 2)
		batch[0].Time, batch[1].Target = time.Unix(4e9, 5), Refused // which leaves aborted transactions behind
		send(t, conn, batch...)
		equal(t, kcat("", "-C", "-e", "-t", "out", "-f", "%k %s %T %h"), "k/1 1 4000000000000 foxmq-id=1-0-ab00000000000000,"+
			"foxmq-index=1,foxmq-time=2096-10-02T07:06:40.000000005Z,foxmq-via=c1,mqtt-client-id=alice,mqtt-topic=k/1,mqtt-qos=1")

		kcat("lamp:on\n", "-P", "-t", "in", "-K:", "-H", "mqtt-topic=a/b", "-H", "binary=\xff", "-H", "mqtt-qos=9")
		m := b.expect("on")[0]
		equal(t, []any{m.Key, m.Topic, m.QoS, len(m.Properties)}, []any{"lamp", "a/b", byte(1), 0})
	})
}

func TestKafkaSizes(t *testing.T) {
	each(t, "kafka plain-kafka", func(t *testing.T, s *KafkaServer, b *bridge) {
		must(t, s.Cluster.CreateTopic("out", 1, map[string]string{"max.message.bytes": "1000"}))
		b.set(`compression = "none"`)
		batch := records(1, 30) // too large together
		batch[10].Payload, batch[11].Payload, batch[12].Target = make([]byte, 2000), make([]byte, 2<<20), "a/b"
		equal(t, send(t, b.dial(), batch...), []uint64{11, 12, 13})
		arrived(t, s, slices.Delete(batch, 10, 13)...)
	})
}

func TestKafkaPassesAMissingTopic(t *testing.T) {
	each(t, "plain-kafka", func(t *testing.T, s *KafkaServer, b *bridge) {
		batch := records(1, 2)
		batch[0].Target = "missing"
		s.Hide("missing")
		_, err := trySend(t, b.dial(), batch...)
		fails(t, err, "topic missing")
		arrived(t, s, batch[1])
	})
}

func TestKafkaIsNotReadyAtOnce(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *KafkaServer, b *bridge) {
		for key, err := range map[kmsg.Key]*kerr.Error{
			kmsg.InitProducerID: kerr.ConcurrentTransactions, kmsg.AddOffsetsToTxn: kerr.ConcurrentTransactions,
			kmsg.TxnOffsetCommit: kerr.CoordinatorLoadInProgress, kmsg.Produce: kerr.NotEnoughReplicasAfterAppend,
		} {
			s.Cluster.Fault(kfake.Fault{Keys: []kmsg.Key{key}, Err: err})
		}
		send(t, b.dial(), records(1, 20)...)
		s.Cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetFetch}, Err: kerr.UnstableOffsetCommit})
		equal(t, b.dial().Committed(), record(20).Place)
		arrived(t, s, records(1, 20)...)
	})
}

func TestKafkaTopicCreatedAgain(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *KafkaServer, b *bridge) {
		b.from("in")
		s.Put("in", "a", "b")
		_, stop := b.receive()
		b.expect("a", "b")
		stop()
		must(t, s.Cluster.DeleteTopic("in"))
		must(t, s.Cluster.CreateTopic("in", 4, nil))
		s.Client = s.client()
		s.Put("in", "c")
		b.receive()
		b.expect("a", "b", "c")
	})
}

func TestKafkaWithoutTransactions(t *testing.T) {
	t.Parallel()
	versions := kversion.V3_0_0()
	versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), -1)
	b := newBridge(t, "kafka", fmt.Sprintf("brokers = [%q]", Kafka(t, kfake.MaxVersions(versions)).Addr))
	fails(t, b.attempt(), "set transactions = false")
	b.set("transactions = false")
	must(t, b.attempt())
}

func TestKafkaLogin(t *testing.T) {
	t.Parallel()
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		s := Kafka(t, kfake.EnableSASL(), kfake.Superuser(mechanism, "u", "right"))
		b := newBridge(t, "kafka", fmt.Sprintf(`brokers = [%q]; sasl = %q; username = "u"; password.file = "p"`, s.Addr, mechanism))
		b.file("p", "wrong")
		fails(t, b.attempt(), "")
		b.file("p", "\ufeffright\r\n")
		must(t, b.attempt())
	}
}

// BenchmarkKafka commits transactions of 1,000 records. The broker's work is included.
func BenchmarkKafka(b *testing.B) {
	dial, err := (&kafka.Settings{Brokers: []string{Kafka(b).Addr}}).Load(side.Bridge{Out: true})
	must(b, err)
	conn, err := dial(b.Context(), always)
	must(b, err)
	defer conn.Close()
	batch := records(1, 1000)
	for b.Loop() {
		_, err := conn.Send(b.Context(), batch, side.Place{})
		must(b, err)
	}
}
