package bridge

import (
	"hash/maphash"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

const (
	// recentPeriod is how long a connection failure, a delivered record or a verdict counts as recent.
	recentPeriod = time.Minute
	// proofLasts is how long a delivery shows that the remote system works.
	proofLasts = time.Second
	// maxRemembered bounds each map in this file. A full map is emptied.
	maxRemembered = 1 << 16

	// After longRun dead letters in a row with one key and target, that target seems to be
	// forbidden. A trial then also covers the next records, one for each runShare of the run so far.
	// Those need only one witness between two failures, the least that tells them from an outage.
	longRun  = 32
	runShare = 16
)

// remoteHealth is what an owner has observed of the remote system.
type remoteHealth struct {
	proof            proof             // what the last Send has shown
	lastDelivery     time.Time         // when a Send last showed anything
	lastAcknowledged time.Time         // when it last showed proofOfAcceptance
	last             *connector.Record // the last delivered record
	repeats          int               // how often it has passed as a probe
	largest          int               // the size of the largest delivered record
	keys             map[uint64]bool   // hashes of the keys of delivered records

	connected   time.Time     // when the present connection was made
	lastOutage  time.Time     // when a probe last failed
	lastFailure time.Time     // when the connection last failed
	unstable    bool          // two failures came within recentPeriod; prefer keys that have had a delivery
	suspectTime time.Duration // time that a suspect has just used up; other keys get as much time next
	othersUntil time.Time     // until then the other keys go before suspects

	verdicts verdicts
}

// proof is what a Send has shown about the remote system.
type proof int

const (
	noProof           proof = iota
	proofOfConnection       // an MQTT broker has read a message at QoS 0, which it cannot deny
	proofOfAcceptance
)

// covers reports whether the proof makes a witness for the suspect.
func (p proof) covers(s *suspicion) bool {
	return p == proofOfAcceptance || p == proofOfConnection && !s.denied
}

// proofBy returns what the delivery of a record shows.
func (o *owner) proofBy(r *connector.Record) proof {
	if o.plan.MQTT != nil && r.QoS == 0 {
		return proofOfConnection
	}
	return proofOfAcceptance
}

// setProof records what a Send has just shown.
func (h *remoteHealth) setProof(p proof) {
	h.proof = p
	if p != noProof {
		h.lastDelivery = time.Now()
	}
	if p == proofOfAcceptance {
		h.lastAcknowledged = h.lastDelivery
	}
}

func (h *remoteHealth) freshProof(now time.Time) proof {
	if now.Sub(h.lastDelivery) > proofLasts {
		return noProof
	}
	return h.proof
}

func (h *remoteHealth) delivered(key string, r *connector.Record) {
	if h.keys == nil || len(h.keys) == maxRemembered {
		h.keys = map[uint64]bool{}
	}
	h.keys[maphash.String(seed, key)] = true

	h.last = r
	h.repeats = 0
	h.largest = max(h.largest, sizeOf(r))
	if len(h.verdicts.runs) > 0 {
		delete(h.verdicts.runs, runID(key, r))
	}
}

func (h *remoteHealth) hasDelivered(key string) bool { return h.keys[maphash.String(seed, key)] }

// verdicts remembers where suspects were found guilty.
type verdicts struct {
	times map[uint64]time.Time  // the latest verdict, by the hash of the key
	runs  map[uint64]*guiltyRun // by runID
}

// guiltyRun counts the guilty records with one key and target, since such a record was delivered.
type guiltyRun struct {
	length  int
	covered int     // the length up to which records get a short trial
	symptom symptom // of the last record
}

func runID(key string, r *connector.Record) uint64 {
	return maphash.Comparable(seed, [2]string{key, r.Target})
}

func (v *verdicts) add(key string, s *suspicion) {
	if v.times == nil || max(len(v.times), len(v.runs)) == maxRemembered {
		v.times = map[uint64]time.Time{}
		v.runs = map[uint64]*guiltyRun{}
	}
	v.times[maphash.String(seed, key)] = time.Now()

	run := v.runs[runID(key, s.record)]
	if run == nil {
		run = &guiltyRun{}
		v.runs[runID(key, s.record)] = run
	}
	run.length++
	run.symptom = s.symptom
	if run.length >= longRun && run.length > run.covered {
		run.covered = run.length + run.length/runShare
	}
}

func (v *verdicts) latest(key string) time.Time { return v.times[maphash.String(seed, key)] }

// extendTo reports whether an earlier record's trial covers this one. A record that fails in another
// way may have met an outage.
func (v *verdicts) extendTo(key string, s *suspicion) bool {
	run := v.runs[runID(key, s.record)]
	return run != nil && run.length < run.covered && run.symptom == s.symptom
}

// suspend gives the next suspect of each key the full patience and a trial.
func (v *verdicts) suspend() {
	clear(v.times)
	for _, run := range v.runs {
		run.covered = 0
	}
}
