package memory

import (
	"testing"
	"time"
)

const mib = 1 << 20

// process feeds a gauge of 1,000 MiB. All sizes are in MiB.
type process struct {
	*Gauge
	now     time.Time
	reading Reading
}

func newProcess() *process { return &process{Gauge: NewGauge(Limit{Bytes: 1000 * mib})} }

func (p *process) collected(after time.Duration, live, counted int64) {
	p.reading.Collections++
	p.reading.Live = live * mib
	p.read(after, live, counted)
}

func (p *process) read(after time.Duration, objects, counted int64) (collect bool) {
	p.now = p.now.Add(after)
	p.reading.Objects = objects * mib
	return p.Update(p.now, p.reading, Load{Counted: counted * mib})
}

func TestRefusalLastsFrom90To85Percent(t *testing.T) {
	p := newProcess()
	for _, step := range []struct {
		live int64
		want Pressure
	}{{578, Enough}, {579, Short}, {646, Exhausted}, {546, Short}, {545, Enough}, {578, Enough}} {
		p.collected(time.Minute, step.live, 0)
		if p.Pressure() != step.want || (p.Room() > 0) != (step.live <= 545) {
			t.Errorf("%+v: pressure %d, room %d, %+v", step, p.Pressure(), p.Room(), p.Usage())
		}
	}
}

func TestABurstMayTakeTheHeadroom(t *testing.T) {
	p := newProcess()
	p.collected(0, 500, 400)
	room := p.Room()

	p.collected(time.Second, 700, 400)
	if p.Pressure() != Enough || p.Room() != room {
		t.Errorf("a checkpoint counts as lasting data: %+v", p.Usage())
	}
	p.collected(time.Second, 800, 400)
	if p.Pressure() == Enough {
		t.Errorf("a burst beyond the headroom is accepted: %+v", p.Usage())
	}
}

func TestGaugeFollowsTheCountBetweenCollections(t *testing.T) {
	p := newProcess()
	p.collected(0, 400, 300)
	if p.read(time.Second, 800, 300) || p.Pressure() != Enough {
		t.Errorf("garbage counts: %+v", p.Usage())
	}
	if !p.read(0, 800, 400) || p.Pressure() != Short {
		t.Errorf("growth is not noticed: %+v", p.Usage())
	}

	p.collected(time.Minute, 600, 400)
	if !p.read(0, 600, 0) || p.Pressure() != Enough {
		t.Errorf("emptying is not noticed: %+v", p.Usage())
	}
}

func TestOnlyAFullProcessCollectsWhileIdle(t *testing.T) {
	for live, want := range map[int64]bool{300: false, 600: true} {
		p := newProcess()
		p.collected(0, live, 0)
		if got := p.read(time.Hour, live, 0); got != want {
			t.Errorf("%d MiB: collects: %t", live, got)
		}
	}
}
