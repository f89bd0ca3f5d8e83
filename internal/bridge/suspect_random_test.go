package bridge

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// shakyRemote is a remote system that fails on records with the payload "bad", and on others while
// it is down.
type shakyRemote struct {
	connector.Conn
	t     *testing.T
	owner *owner
	way   string // how it fails: it "closes", "hangs" or "denies"
	down  func(*connector.Record) bool
	code  int // of its denials

	records    []*connector.Record
	got        map[uint64]bool   // by index
	newest     map[string]uint64 // the index of each key's last accepted record
	duplicates int

	// early is a record whose first copy comes out of turn. It counts only when it comes again.
	early uint64
}

// eachWay runs a test in virtual time for each way to fail.
func eachWay(t *testing.T, test func(*shakyRemote)) {
	for _, way := range []string{"closes", "hangs", "denies"} {
		t.Run(way, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &shakyRemote{t: t, way: way, got: map[uint64]bool{}, newest: map[string]uint64{}}
				s.down = func(*connector.Record) bool { return false }
				s.owner, _ = ownerIn1970(t)
				s.owner.lease = 1000 * time.Hour
				s.owner.redial.Jitter = 0
				s.owner.window.retry.Jitter = 0
				test(s)
			})
		})
	}
}

func (s *shakyRemote) Committed() connector.RecordID { return connector.RecordID{} }

func (s *shakyRemote) Send(_ context.Context, records []connector.Record, _ connector.RecordID) ([]error, error) {
	outcomes := connector.Unsent(len(records))
	denied := map[string]bool{}
	for i, r := range records {
		if denied[r.Key] {
			continue
		}
		time.Sleep(5 * time.Millisecond)

		switch {
		case !s.down(&r) && string(r.Payload) != "bad":
			s.accept(&r)
			outcomes[i] = nil
		case s.way == "denies" && r.QoS == 0:
			outcomes[i] = nil
		case s.way == "denies":
			denied[r.Key] = true
			outcomes[i] = &connector.Denial{Code: s.code}
		case s.way == "hangs":
			time.Sleep(2 * time.Second)
			return outcomes, context.DeadlineExceeded
		default:
			return outcomes, io.EOF
		}
	}
	return outcomes, nil
}

func (s *shakyRemote) accept(r *connector.Record) {
	if r.ID.Index == s.early {
		s.early = 0
		return
	}

	if r.ID.Index < s.newest[r.Key] {
		s.t.Errorf("record %d comes after %d", r.ID.Index, s.newest[r.Key])
	}
	if s.got[r.ID.Index] {
		s.duplicates++
		if r.Retain && s.owner.plan.MQTT != nil {
			s.t.Errorf("record %d is retained again, perhaps over another publisher's newer value", r.ID.Index)
		}
	}
	s.got[r.ID.Index] = true
	s.newest[r.Key] = r.ID.Index
}

// publish adds a record for each word.
func (s *shakyRemote) publish(key, payloads string) {
	for payload := range strings.FieldsSeq(payloads) {
		r := &connector.Record{Key: key, Target: key, Time: time.Now()}
		r.ID.Index = uint64(100 + len(s.records))
		r.Payload = []byte(payload)
		r.Retain = true
		if payload != "qos0" {
			r.QoS = 1
		}
		s.records = append(s.records, r)
		s.owner.window.add(0, []*connector.Record{r}, r.ID.Index+1)
	}
}

// play runs the bridge during the script, and then until all records are finished. It checks that
// each good one has arrived.
func (s *shakyRemote) play(script func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			s.owner.send(ctx, ctx, s)
			time.Sleep(s.owner.redial.Next())
		}
	}()

	script()
	waiting, _ := s.owner.window.lag()
	for began := time.Now(); waiting > 0 && time.Since(began) < 3*time.Hour; time.Sleep(time.Second) {
		waiting, _ = s.owner.window.lag()
	}
	cancel()
	<-ended

	missing := slices.DeleteFunc(slices.Clone(s.records), func(r *connector.Record) bool {
		return string(r.Payload) != "good" || s.got[r.ID.Index]
	})
	if waiting > 0 || len(missing) > 0 {
		s.t.Errorf("%d records still wait, and %d good ones have not arrived", waiting, len(missing))
	}
}

// randomOutages returns a shakyRemote.down for two minutes of breaks, outages and flapping.
func randomOutages(random *rand.Rand) func(*connector.Record) bool {
	scales := []time.Duration{50 * time.Millisecond, time.Second, 5 * time.Second, 30 * time.Second}
	changes := []time.Time{time.Now().Add(time.Second)}
	for at := changes[0]; time.Until(at) < 2*time.Minute; {
		up, down := scales[random.IntN(3)], scales[random.IntN(4)]
		for range 1 + random.IntN(8) {
			for _, scale := range []time.Duration{down, up} {
				at = at.Add(time.Duration(random.Int64N(int64(scale))))
				changes = append(changes, at)
			}
		}
	}

	return func(*connector.Record) bool {
		passed, _ := slices.BinarySearchFunc(changes, time.Now(), time.Time.Compare)
		return passed%2 == 1 && passed < len(changes)
	}
}

func TestRandomOutagesSetOnlyBadMessagesAside(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			eachWay(t, func(s *shakyRemote) {
				random := rand.New(rand.NewPCG(seed, 0))
				s.down = randomOutages(random)
				keys := 1 + random.IntN(5)

				s.play(func() {
					s.publish("0", "good")
					for range 100 {
						time.Sleep(time.Duration(random.IntN(2000)) * time.Millisecond)
						key := fmt.Sprint(random.IntN(keys))
						if seed%3 > 0 && random.IntN(25) == 0 {
							s.publish(key, strings.Repeat("bad ", 1+random.IntN(12)))
						}
						s.publish(key, strings.Repeat("good ", 1+random.IntN(4)))
					}
				})
			})
		})
	}
}

func TestBreaksAndThenAnOutageSetNothingAside(t *testing.T) {
	for breaks := 1; breaks <= 5; breaks++ {
		eachWay(t, func(s *shakyRemote) {
			left, until := breaks, time.Time{}
			s.down = func(r *connector.Record) bool {
				if left == 0 || r.Key != "meter" {
					return time.Now().Before(until)
				}
				left--
				if left == 0 {
					until = time.Now().Add(15 * time.Second)
				}
				return true
			}

			s.play(func() {
				s.publish("meter", strings.Repeat("good ", 40))
				for range 300 {
					s.publish("beat", "good")
					time.Sleep(100 * time.Millisecond)
				}
			})
		})
	}
}

// The outage also begins at each step of a bad message's trial, and right after it.
func TestAnOutageMayBeginAndEndAtAnyRequest(t *testing.T) {
	for first := 2; first < 22; first++ {
		for length := 1; length < 10; length++ {
			eachWay(t, func(s *shakyRemote) {
				requests := 0
				s.down = func(*connector.Record) bool {
					requests++
					return requests >= first && requests < first+length
				}
				s.play(func() { s.publish("a", "good good bad good good good") })
			})
		}
	}
}

// The outage begins at each of the last requests for the bad messages, or right after them.
func TestAnOutageDoesNotContinueARunOfBadMessages(t *testing.T) {
	for _, outage := range []string{"closes", "hangs", "denies"} {
		for first := 1; first < 30; first++ {
			eachWay(t, func(s *shakyRemote) {
				requests, until := 0, time.Time{}
				s.down = func(r *connector.Record) bool {
					if r.ID.Index > s.records[2*longRun].ID.Index {
						requests++
					}
					runIsOver := requests > 0 && string(r.Payload) == "good" && r.Key == "a"
					if until.IsZero() && (requests == first || runIsOver) {
						until = time.Now().Add(5 * time.Second)
						s.way = outage
						s.code = first % 2
					}
					return time.Now().Before(until)
				}

				s.publish("b", "good")
				s.publish("a", strings.Repeat("bad ", 2*longRun+8)+strings.Repeat("good ", 10))
				s.play(func() {})
			})
		}
	}
}

// The other record may have passed just before an outage.
func TestARecordOfTheSameBatchIsNotTheOnlyWitness(t *testing.T) {
	eachWay(t, func(s *shakyRemote) {
		s.play(func() {
			s.publish("a", "good "+strings.Repeat("bad ", longRun))
			for range 600 {
				s.publish("b", "good")
				time.Sleep(time.Second)
			}
		})

		until := time.Now().Add(5 * time.Second)
		s.publish("b", "good")
		last := s.records[len(s.records)-1].ID.Index
		s.down = func(*connector.Record) bool { return s.got[last] && time.Now().Before(until) }
		s.publish("a", "good")
		s.play(func() {})
	})
}

func TestARemoteThatTakesEveryOtherMessageGetsAll(t *testing.T) {
	eachWay(t, func(s *shakyRemote) {
		fails := true
		s.down = func(*connector.Record) bool {
			fails = !fails
			return fails
		}
		s.play(func() {
			s.publish("a", strings.Repeat("good ", 100))
			s.publish("b", strings.Repeat("good ", 100))
		})
	})
}

// No bridge can do with less than one repeat for each dead letter. Only a delivery between two
// failures of a record tells it from an outage. Two records of a key cannot share that delivery: if
// the second were sent before the first is judged, it could overtake a good one.
func TestBadMessagesNeedNoOtherTraffic(t *testing.T) {
	// Of a thousand, the first longRun get all strikes, and then one whenever the run has grown by
	// 1/runShare. That guards against several outages in a row.
	const fullTrials = longRun + 52

	for name, c := range map[string]struct {
		payloads   string
		duplicates int
	}{
		"the last":             {"good bad", maxStrikes},
		"the first":            {"bad good", 0},
		"the first twenty":     {strings.Repeat("bad ", 20) + "good", 0},
		"a thousand in a row":  {"good " + strings.Repeat("bad ", 1000) + "good", 1000 + fullTrials*(maxStrikes-1)},
		"after one with QoS 0": {"qos0 bad good", maxStrikes},
	} {
		t.Run(name, func(t *testing.T) {
			eachWay(t, func(s *shakyRemote) {
				if strings.HasPrefix(c.payloads, "bad") && s.way != "denies" {
					return // that cannot be told from an outage
				}

				s.play(func() { s.publish("a", c.payloads) })
				if s.duplicates != c.duplicates {
					s.t.Errorf("%d duplicates, want %d", s.duplicates, c.duplicates)
				}
			})
		})
	}
}

func TestForbiddenKeysDoNotKeepAnotherFromItsTurn(t *testing.T) {
	eachWay(t, func(s *shakyRemote) {
		if s.way != "denies" {
			return
		}

		s.play(func() {
			for key := range 6 {
				s.publish(fmt.Sprint(key), "bad bad")
				time.Sleep(time.Second)
			}
			s.publish("last", "bad good")

			for i := 0; i < 100 && s.owner.sent.Load() == 0; i++ {
				time.Sleep(time.Minute)
			}
			if s.owner.sent.Load() == 0 {
				s.t.Error("the good record is never tried")
			}
			for key := range 6 {
				s.publish(fmt.Sprint(key), "good")
			}
		})
	})
}

func TestAMessageAtQoS0IsNoWitnessOfADenial(t *testing.T) {
	eachWay(t, func(s *shakyRemote) {
		began := time.Now()
		s.down = func(*connector.Record) bool { return time.Since(began) < time.Minute }
		s.play(func() {
			s.publish("a", "good good")
			for range 100 {
				s.publish("b", "qos0")
				time.Sleep(500 * time.Millisecond)
			}
		})
	})
}

// endOutageAt begins an outage after some delivered records. It ends at the worst moment: when the
// record at the given position is tried out of turn, or else after an hour. Of the requests after
// that one, the given number fail too.
func (s *shakyRemote) endOutageAt(delivered, position, relapses int) {
	end := time.Now().Add(time.Hour)
	s.down = func(r *connector.Record) bool {
		switch {
		case len(s.got) < delivered:
			return false
		case !time.Now().Before(end):
			relapses--
			return relapses >= 0
		case r.ID == s.records[position].ID:
			end = time.Now()
			s.early = r.ID.Index
			return false
		}
		return true
	}
}

func TestALongOutageSetsNothingAside(t *testing.T) {
	for _, webhook := range []bool{false, true} {
		for _, c := range []struct{ delivered, position, relapses int }{
			{0, 1, 0}, {0, firstLookAhead, 0}, {0, 20, 0}, {1, 2, 0}, {1, 5, 0}, {0, 1, maxStrikes - 1},
		} {
			eachWay(t, func(s *shakyRemote) {
				if webhook {
					s.owner.plan.MQTT = nil
				}
				s.endOutageAt(c.delivered, c.position, c.relapses)
				s.publish("a", strings.Repeat("good ", 40))
				s.play(func() {})
			})
		}
	}
}

func TestAnOutageThatEndsInALookAheadSetsOnlyBadMessagesAside(t *testing.T) {
	for _, payloads := range []string{"bad good good good good", "good bad good good good", "bad good bad good"} {
		eachWay(t, func(s *shakyRemote) {
			if s.way != "denies" {
				return // only denials cause a look-ahead
			}
			s.endOutageAt(0, 3, 0)
			s.publish("a", payloads)
			s.play(func() {})
		})
	}
}

func TestAWebhookThatDeniesAllPutsFewRecordsAtRisk(t *testing.T) {
	eachWay(t, func(s *shakyRemote) {
		s.owner.plan.MQTT = nil
		end := time.Now().Add(time.Hour)
		tried := map[uint64]int{}
		s.down = func(r *connector.Record) bool {
			down := time.Now().Before(end)
			if down {
				tried[r.ID.Index]++
			}
			return down
		}
		s.play(func() { s.publish("a", strings.Repeat("good ", 100)) })

		if second := tried[s.records[1].ID.Index]; len(tried) > 1+firstLookAhead || second > 30 {
			s.t.Errorf("%d records were tried, the second %d times", len(tried), second)
		}
	})
}

func TestNothingIsRepeatedWithoutRoomForADeadLetter(t *testing.T) {
	eachWay(t, func(s *shakyRemote) {
		usage := &s.owner.deadLetters
		usage.count = maxDeadLetters
		var repeats atomic.Int32
		s.down = func(r *connector.Record) bool {
			if s.got[r.ID.Index] {
				repeats.Add(1)
			}
			return false
		}

		s.publish("a", "good")
		for key := range 10 {
			s.publish(fmt.Sprint(key), "bad bad good")
		}
		s.play(func() {
			time.Sleep(2 * lookAheadAfter)
			if n := repeats.Load(); n > 0 {
				s.t.Errorf("%d repeats", n)
			}

			usage.mu.Lock()
			defer usage.mu.Unlock()
			usage.count = 0
		})
	})
}
