package client

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"

	"golang.org/x/time/rate"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A process adds at most drawnPerSecond IDs a second, after a burst of drawnBurst. That takes 7%
// of the IDs that a cluster remembers, and leaves the rest to messages that cannot do without.
const (
	drawnPerSecond = 1000
	drawnBurst     = 20_000
)

// drawnIDs is shared by all Publishers, since a program with many would fill the cluster's pool.
var drawnIDs = rate.NewLimiter(drawnPerSecond, drawnBurst)

// plainIDs is a second such budget for messages without a condition, which need an ID less.
var plainIDs = rate.NewLimiter(drawnPerSecond, drawnBurst)

// optionalID begins the IDs of such messages. The cluster refuses them while it still has room for others.
const optionalID = "foxmq?"

// SendCertain sends a message for a caller that waits for its result before it sends the next. If
// the message has a condition but no ID, it gets a random one, so that its outcome is known even if
// it must be sent again. SendCertain then returns only when the result has come or ctx has ended.
func (p *Publisher) SendCertain(ctx context.Context, packet mqtt.Publish) (*Sent, error) {
	plain := resendingOf(&packet)
	if !plain.conditional || plain.hasID() {
		return p.send(ctx, packet, plain)
	}
	return p.sendWithID(ctx, packet, plain, drawnIDs)
}

// SendOnce is like SendCertain, but also draws an ID for a message without a condition. If its
// acknowledgement is lost, the next attempt then has no effect, and learns the position of the first.
func (p *Publisher) SendOnce(ctx context.Context, packet mqtt.Publish) (*Sent, error) {
	plain := resendingOf(&packet)

	// An envelope has its ID inside. An owned value may have ended with the first attempt's connection.
	owned := plain.owned || strings.HasPrefix(packet.Topic, topic.UntilPrefix)
	if plain.conditional || plain.atomic || owned {
		return p.SendCertain(ctx, packet)
	}
	return p.sendWithID(ctx, packet, plain, plainIDs)
}

// sendWithID sends a message with a random ID if the budget and the server allow that, or else without.
func (p *Publisher) sendWithID(
	ctx context.Context, packet mqtt.Publish, plain resending, budget *rate.Limiter,
) (*Sent, error) {
	c, err := p.connection(ctx)
	if err != nil {
		return nil, err
	}
	answered := packet.QoS > 0 || c.results != nil
	if !answered || c.level() < onceLevel || !budget.Allow() {
		return p.send(ctx, packet, plain)
	}

	id := rand.Text()
	if !plain.conditional {
		id = optionalID + id
	}

	marked := packet
	marked.Forward = mqtt.UserProperties(slices.Clip(packet.Forward)).Add("foxmq-once", id)
	withID := resendingOf(&marked)
	withID.mayRepeat = packet.QoS == 1

	sent, err := p.send(ctx, marked, withID)
	if mayBeRefusedForID(ctx, sent, err) {
		return p.send(ctx, packet, plain)
	}
	if err != nil {
		return nil, err
	}

	if withID.mayRepeat && !plain.conditional && pace.Closed(sent.done) && sent.resending.noRoom {
		return p.repeatWithoutID(ctx, packet, sent), nil
	}
	return sent, nil
}

// repeatWithoutID sends a plain message that has found no room after an attempt whose result was
// lost. That attempt may have taken effect, so the message stays uncertain unless this one succeeds.
func (p *Publisher) repeatWithoutID(ctx context.Context, packet mqtt.Publish, uncertain *Sent) *Sent {
	sent, err := p.send(ctx, packet, resending{unknown: true, droppedID: true})
	if err != nil {
		return uncertain
	}
	return sent
}

// mayBeRefusedForID waits for the result of sending a message with a drawn ID, and reports whether
// to send it again without. An ID that the caller has not asked for must not cause a refusal.
func mayBeRefusedForID(ctx context.Context, sent *Sent, err error) bool {
	if err == nil {
		_, err = sent.Wait(ctx)
	}
	return hasCode(err, mqtt.QuotaExceeded) || hasCode(err, mqtt.PacketTooLarge)
}
