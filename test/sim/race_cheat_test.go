package sim

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// tricks says how faulty members try to win a race. Times are in δ.
type tricks struct {
	cue  role    // they bid when an event with this transaction arrives, before it is ordered
	late float64 // they need so long for that

	hides       bool    // they build on the cue's event only after they have sent their own bid
	hidesLonger float64 // and so much later still
	lies        bool    // they date their bid early, and the cue late
	slows       bool    // between races they confirm events late, so that the others slow down
	marks       bool    // they make the others wait for refills that never come
}

// Times of a cheat. All but confirmationLag are in δ.
const (
	backdating      = 5    // a liar's clock is so far behind while it waits for the cue
	postdating      = 12   // and so far ahead from the cue on
	waitingPace     = 0.45 // between its events while it waits, so that its bid can leave at once
	raceLength      = 4    // from its bid until it waits for the next cue
	promptTime      = 20   // for so long after the cue, it confirms events at once
	confirmationLag = 1e9  // ns
)

// cheat stands between a faulty member's links and its unchanged driver.
type cheat struct {
	*racer
	tricks

	ahead       int64        // what it adds to its clock, in ns
	reactedIn   uint32       // the last race in which it has seen the cue
	hidden      *event.Event // the cue's event, while the driver must not see it
	withheld    []func()     // each passes one message to the driver; the oldest first
	promptUntil int64
}

// newCheat also gives the racer its driver.
func newCheat(r *racer, tricks tricks) *cheat {
	c := &cheat{racer: r, tricks: tricks}

	config := r.config()
	config.Ahead = func() int64 { return c.ahead }
	config.Refills = nil // it waits for nobody, and its driver leaves the coin as it is
	config.Coin = c.coin
	if c.hides {
		// Only SetPace makes it wait for its next event.
		config.Policy = driver.Policy{MinInterval: 1, MaxInterval: 1, MaxAverageInterval: 1, MaxUnechoed: 1000}
	}
	r.driver = driver.New(config)

	c.awaitCue()
	return c
}

// coin sets the mark of a refill in every second round. A mark in the others would end the wait.
func (c *cheat) coin() byte {
	const mark = 1 << 1

	coin := byte(c.random.Uint32()) &^ mark
	if c.marks && c.driver.Engine().Pending()%2 == 0 {
		coin |= mark
	}
	return coin
}

func (c *cheat) awaitCue() {
	if c.hides {
		c.driver.SetPace(c.delays(waitingPace))
	}
	if c.lies {
		c.ahead = -c.delays(backdating)
	}
}

// intercept looks for the cue in a message, before the driver gets it.
func (c *cheat) intercept(from int, m *event.Message) {
	for _, e := range m.Events {
		if c.reactedIn != c.race && c.carries(e, c.cue) {
			c.react(e)
		}
	}

	pass := func() { c.receive(from, c.withoutHidden(m)) }
	if c.slows && c.now >= c.promptUntil {
		c.withhold(pass)
	} else {
		pass()
	}
}

func (c *cheat) withoutHidden(m *event.Message) *event.Message {
	if c.hidden == nil {
		return m
	}

	shown := *m
	shown.Events = slices.DeleteFunc(slices.Clone(m.Events), func(e *event.Event) bool {
		return e.ID() == c.hidden.ID()
	})
	return &shown
}

// withhold passes a message on after confirmationLag, unless a cue has released it by then.
func (c *cheat) withhold(pass func()) {
	c.withheld = append(c.withheld, pass)

	lastRace := c.reactedIn
	c.after(confirmationLag, func() {
		if c.reactedIn == lastRace {
			c.withheld[0]()
			c.withheld = c.withheld[1:]
		}
	})
}

func (c *cheat) react(cue *event.Event) {
	c.reactedIn = c.race
	if c.hides {
		c.hidden = cue
	}
	c.catchUp()

	c.after(c.delays(c.late), func() {
		c.driver.SetPace(0)
		c.submit(rivalBid)
	})
	c.after(c.delays(c.late+c.hidesLonger+raceLength), c.awaitCue)
}

// catchUp passes on all withheld messages. The driver makes no event meanwhile, since one that
// builds on old events would delay the bid.
func (c *cheat) catchUp() {
	c.promptUntil = c.now + c.delays(promptTime)

	c.driver.Hold(true)
	for _, pass := range c.withheld {
		pass()
	}
	c.withheld = nil
	c.driver.Hold(false)
}

// noticeOwnBid ends the hiding of the cue, if the member's bid is among some new events.
func (c *cheat) noticeOwnBid(events []*event.Event) {
	for _, e := range events {
		if e.Creator == c.index && c.carries(e, rivalBid) {
			c.after(c.delays(c.hidesLonger), c.revealCue)
		}
	}
}

func (c *cheat) revealCue() {
	if c.lies {
		c.ahead = c.delays(postdating)
	}

	if cue := c.hidden; cue != nil {
		c.hidden = nil
		c.receive(cue.Creator, &event.Message{Events: []*event.Event{cue}})
	}
}
