package connectors

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// expectRising is like expect. It also checks that the cluster would import each message.
func (b *bridge) expectRising(want ...string) {
	b.t.Helper()
	last := map[string]connector.Offset{}
	for _, m := range b.expect(want...) {
		if before, known := last[m.Source]; known && slices.Compare(m.Offset[:], before[:]) <= 0 {
			b.t.Fatalf("%s has the offset %v after %v", m.Payload, m.Offset, before)
		}
		last[m.Source] = m.Offset
	}
}

// none fails the test if a loss or a rollback has been reported.
func (r *reports) none() {
	r.t.Helper()
	for _, subject := range []string{"losses", "rollbacks"} {
		if got, told := r.Load(subject); told {
			r.t.Errorf("%s: %v", subject, got)
		}
	}
}

// addEntries adds entries to the stream "in", whose IDs count up from first.
func addEntries(s *remotes.RedisServer, first int, payloads ...string) {
	for i, payload := range payloads {
		s.Do("XADD", "in", first+i, "payload", payload)
	}
}

func TestRedisStreamThatIsMadeAnewIsReadFromItsStart(t *testing.T) {
	for name, first := range map[string]int{"lower IDs": 1, "the same IDs": 100, "higher IDs": 200} {
		t.Run(name, func(t *testing.T) {
			each(t, "redis", func(t *testing.T, s *remotes.RedisServer, b *bridge) {
				b.from("in")
				told := b.listen()
				addEntries(s, 100, "a", "b")
				_, stop := b.receive()
				b.expect("a", "b")
				kit.Await(t, "the note", func() bool { return b.Get() != "" })
				stop()

				s.Do("DEL", "in")
				addEntries(s, first, "c", "d", "e")
				_, stop = b.receive()
				b.expectRising("a", "b", "c", "d", "e")
				told.await("rollbacks", "1 stream in")
				stop()

				addEntries(s, first+3, "f")
				b.receive()
				b.expectRising("a", "b", "c", "d", "e", "f")
				equal(t, told.rollbacks.Load(), 1)
			})
		})
	}
}

func TestRedisStreamFromASnapshotIsNotReadTwice(t *testing.T) {
	each(t, "redis", func(t *testing.T, s *remotes.RedisServer, b *bridge) {
		b.from("in")
		told := b.listen()
		addEntries(s, 1, "a", "b")
		s.Do("SAVE")
		addEntries(s, 3, "c", "d")
		_, stop := b.receive()
		b.expect("a", "b", "c", "d")
		stop()

		s.Crash()
		before := b.Get()
		_, stop = b.receive()
		told.await("rollbacks", "1 stream in")
		kit.Await(t, "the note", func() bool { return b.Get() != before })
		stop()

		addEntries(s, 3, "e")
		b.receive()
		b.expectRising("a", "b", "c", "d", "e")
		equal(t, told.rollbacks.Load(), 1)
	})
}

func TestRedisStreamThatReturnsIsNotReadTwice(t *testing.T) {
	each(t, "redis", func(t *testing.T, s *remotes.RedisServer, b *bridge) {
		b.from("in")
		told := b.listen()
		addEntries(s, 1, "a", "b")
		b.receive()
		b.expect("a", "b")

		s.Do("RENAME", "in", "backup")
		told.await("rollbacks", "1 stream in")
		s.Do("RENAME", "backup", "in")
		addEntries(s, 3, "c")
		b.expectRising("a", "b", "c")
		equal(t, told.rollbacks.Load(), 1)
	})
}

func TestRedisNeedsNoMoreRightsThanBefore(t *testing.T) {
	each(t, "redis", func(t *testing.T, s *remotes.RedisServer, b *bridge) {
		redisLogin(s, b, "allkeys", "-@all", "+ping", "+hset", "+hget", "+hgetall",
			"+watch", "+unwatch", "+multi", "+exec", "+xlen", "+xadd", "+xread", "+xinfo")
		b.from("in")
		told := b.listen()
		addEntries(s, 100, "a", "b")
		conn, _ := b.receive()
		b.expect("a", "b")
		equal(t, send(t, conn, record(1)), nil)
		equal(t, s.Payloads("out"), []string{"1"})
		told.none()

		s.Do("DEL", "in")
		told.await("rollbacks", "1 stream in")
		addEntries(s, 1, "c", "d")
		b.expectRising("a", "b", "c", "d")
	})
}

func TestRedisEntriesThatAreDeletedAfterReadingAreNoLoss(t *testing.T) {
	each(t, "redis", func(t *testing.T, s *remotes.RedisServer, b *bridge) {
		b.from("in")
		told := b.listen()
		addEntries(s, 1, "a", "b")
		b.receive()
		b.expect("a", "b")

		s.Do("XDEL", "in", 2)
		addEntries(s, 3, "c")
		b.expect("a", "b", "c")

		s.Do("XTRIM", "in", "MAXLEN", 0)
		addEntries(s, 4, "d")
		b.expectRising("a", "b", "c", "d")
		told.none()
	})
}

func TestRedisBinaryFieldsKeepTheirBytes(t *testing.T) {
	each(t, "redis", func(t *testing.T, s *remotes.RedisServer, b *bridge) {
		b.from("in")
		s.Do("XADD", "in", "*", "text", "5%\n\ufffd")
		s.Do("XADD", "in", "*", "text", "5%", "image", "%\xff\x00ä", "a,\xfe", "1")
		b.receive()
		b.expect("{\"text\":\"5%\\n\ufffd\"}",
			`{"a%2C%FE":"1","foxmq-encoded":"image,a%2C%FE","image":"%25%FF%00ä","text":"5%"}`)
	})
}

func TestRedisRefusesToCommitOnASnapshot(t *testing.T) {
	each(t, "redis", func(t *testing.T, s *remotes.RedisServer, b *bridge) {
		conn := b.dial()
		send(t, conn, record(1))
		s.Do("SAVE")
		send(t, conn, record(2))
		s.Crash()

		kit.Await(t, "the library to reconnect", func() bool {
			_, err := trySend(t, conn, record(3))
			fails(t, err, "")
			return err.Error() == "another node has taken over the bridge, or Redis has lost its data"
		})
		equal(t, b.dial().Committed(), record(1).ID)
	})
}

func TestKafkaRefusesToCommitWithoutItsPosition(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		conn, batch := b.dial(), records(1, 3)
		batch[2].Target = "other"
		send(t, conn, batch[0])
		send(t, conn, batch[1])

		kit.Must(t, s.Cluster.DeleteTopic("out"))
		_, err := trySend(t, conn, batch[2])
		fails(t, err, "no longer has the position")
	})
}

func TestKafkaGoesOnWhileTheTopicOfItsPositionIsForbidden(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		conn, batch := b.dial(), records(1, 3)
		batch[2].Target = "other"
		send(t, conn, batch[0])
		send(t, conn, batch[1])

		keys := []kmsg.Key{kmsg.Metadata, kmsg.OffsetFetch}
		s.Cluster.Fault(kfake.Fault{Keys: keys, Topic: "out", Err: kerr.TopicAuthorizationFailed, Count: -1})
		equal(t, send(t, conn, batch[2]), nil)

		_, err := conn.(connector.Inspector).Newest(kit.Context(t), "out", anyRecord)
		equal(t, err, connector.ErrUndecided)
	})
}

func anyRecord(connector.RecordID) bool { return true }

// Retention has taken the newest record, and an older one is left in another partition.
func TestKafkaDoesNotMistakeAnOlderRecordForTheNewest(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		kit.Must(t, s.Cluster.CreateTopic("out", 2, nil))
		producer := s.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for partition, r := range records(1, 2) {
			k := &kgo.Record{Topic: "out", Partition: int32(partition)}
			r.Headers(b.Cluster, func(name, value string) {
				k.Headers = append(k.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
			})
			kit.Must(t, producer.ProduceSync(kit.Context(t), k).FirstErr())
		}
		kit.Must(t, s.Cluster.DeleteRecords("out", 1, 1))

		newest, err := b.dial().(connector.Inspector).Newest(kit.Context(t), "out", anyRecord)
		equal(t, newest, record(1).ID)
		equal(t, err, connector.ErrUndecided)
	})
}

// putAt writes records with a timestamp to the topic "in".
func putAt(t *testing.T, s *remotes.KafkaServer, second int64, payloads ...string) {
	for _, payload := range payloads {
		k := &kgo.Record{Topic: "in", Value: []byte(payload), Timestamp: time.Unix(4e9+second, 0)}
		kit.Must(t, s.Client.ProduceSync(kit.Context(t), k).FirstErr())
	}
}

// Without topic IDs, the second broker's topic passes for the first one's.
func TestKafkaPartitionThatLostItsEndIsReadFromThere(t *testing.T) {
	t.Parallel()
	for name, newer := range map[string][]string{"shorter": {"e"}, "grown again": {"e", "f", "g"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			options := []kfake.Opt{kfake.MaxVersions(kversion.V2_7_0()), kfake.SeedTopics(1, "in")}
			s := remotes.Kafka(t, options...)
			b := newBridge(t, "kafka", fmt.Sprintf("brokers = [%q]", s.Addr), "in")
			b.Out = false
			told := b.listen()

			want := []string{"a", "b", "c", "d"}
			putAt(t, s, 1, want...)
			_, stop := b.receive()
			b.expect(want...)
			stop()

			s = s.Replace(func(s *remotes.KafkaServer) {
				putAt(t, s, 1, "a", "b")
				putAt(t, s, 2, newer...)
			}, options...)
			want = append(want, newer...)
			_, stop = b.receive()
			b.expectRising(want...)
			told.await("rollbacks", "1 topic in")
			stop()

			putAt(t, s, 2, "last")
			b.receive()
			b.expectRising(append(want, "last")...)
			equal(t, told.rollbacks.Load(), 1)
		})
	}
}

func TestKafkaTellsOfDeletedRecordsWithoutANewOne(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		kit.Must(t, s.Cluster.CreateTopic("in", 1, nil))
		b.from("in")
		told := b.listen()
		s.Put("in", "a")
		_, stop := b.receive()
		b.expect("a")
		stop()

		s.Put("in", "b", "c")
		kit.Must(t, s.Cluster.DeleteRecords("in", 0, 3))
		b.receive()
		told.await("losses", "[topic in: 2]")
	})
}

func TestKafkaMarkersAndCompactionAreNoLoss(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		kit.Must(t, s.Cluster.CreateTopic("in", 1, map[string]string{"cleanup.policy": "compact,delete"}))
		producer := s.NewClient(kgo.TransactionalID("producer"))
		put := func(key, payload string, end kgo.TransactionEndTry) {
			kit.Must(t, producer.BeginTransaction())
			k := &kgo.Record{Topic: "in", Key: []byte(key), Value: []byte(payload)}
			kit.Must(t, producer.ProduceSync(kit.Context(t), k).FirstErr())
			kit.Must(t, producer.EndTransaction(kit.Context(t), end))
		}

		b.from("in")
		told := b.listen()
		put("first", "a", kgo.TryCommit)
		_, stop := b.receive()
		b.expect("a")
		stop()

		kit.Must(t, s.Cluster.DeleteRecords("in", 0, 2)) // the record and its marker
		put("second", "b", kgo.TryCommit)
		put("third", "aborted", kgo.TryAbort)
		put("third", "replaced", kgo.TryCommit)
		put("third", "c", kgo.TryCommit)
		put("fourth", "d", kgo.TryCommit)
		s.Cluster.Compact()

		b.receive()
		b.expectRising("a", "b", "c", "d")
		told.none()
	})
}

// refuseTimestamps makes a broker refuse batches whose first timestamp fails a check.
func refuseTimestamps(t *testing.T, s *remotes.KafkaServer, accepts func(milli int64) bool) {
	s.Cluster.ControlKey(kmsg.Produce.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		s.Cluster.KeepControl()
		request := r.(*kmsg.ProduceRequest)
		response := request.ResponseKind().(*kmsg.ProduceResponse)

		refused := false
		for _, topic := range request.Topics {
			answer := kmsg.ProduceResponseTopic{Topic: topic.Topic}
			for _, p := range topic.Partitions {
				var batch kmsg.RecordBatch
				if err := batch.ReadFrom(p.Records); err != nil {
					t.Error(err)
				}
				refused = refused || !accepts(batch.FirstTimestamp)
				answer.Partitions = append(answer.Partitions,
					kmsg.ProduceResponseTopicPartition{Partition: p.Partition, ErrorCode: kerr.InvalidTimestamp.Code})
			}
			response.Topics = append(response.Topics, answer)
		}
		return response, nil, refused
	})
}

func TestKafkaGetsRecordsWhoseTimeItRefuses(t *testing.T) {
	const hour = int64(time.Hour / time.Millisecond)
	for name, accepts := range map[string]func(int64) bool{
		"wrong time":      func(milli int64) bool { return milli > 0 && milli < time.Now().UnixMilli()+hour },
		"wrong clock too": func(milli int64) bool { return milli == -1 },
	} {
		t.Run(name, func(t *testing.T) {
			each(t, "kafka plain-kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
				refuseTimestamps(t, s, accepts)
				warnings := 0
				b.OnWarning = func(string, string) { warnings++ }

				batch := records(1, 20)
				for i := range batch {
					batch[i].Time = time.Now().Add(5 * time.Hour)
				}
				equal(t, send(t, b.dial(), batch...), nil)
				arrived(t, s, batch...)
				equal(t, warnings, 1)
			})
		})
	}
}

func TestRecordsWaitWhileKafkaRefusesEveryTime(t *testing.T) {
	each(t, "kafka plain-kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		var mended atomic.Bool
		refuseTimestamps(t, s, func(int64) bool { return mended.Load() })

		conn := b.dial()
		_, err := trySend(t, conn, record(1))
		fails(t, err, "refuses every timestamp")

		mended.Store(true)
		equal(t, send(t, conn, record(1)), nil)
		arrived(t, s, record(1))
	})
}
