package client

import (
	"bufio"
	"fmt"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// read handles what the server sends until the connection ends, and returns why it did.
func (c *Client) read(r *bufio.Reader) error {
	in := mqtt.NewReader(r, c.version, math.MaxInt).Lenient()
	for {
		p, err := in.Next()
		if err != nil {
			return err
		}
		c.life.begin()
		err = c.handle(p)
		c.life.end()
		if err != nil {
			return err
		}
	}
}

func (c *Client) handle(p mqtt.Packet) error {
	switch p := p.(type) {
	case *mqtt.Publish:
		c.deliver(p)
		return nil
	case *mqtt.Puback:
		c.noteAck((*mqtt.Ack)(p))
		return c.acknowledged(p.Type(), p.PacketID, p.Code)
	case *mqtt.Pubrec:
		c.noteAck((*mqtt.Ack)(p))
		if p.Code.Failed() {
			return c.acknowledged(p.Type(), p.PacketID, p.Code)
		}
		c.release(p.PacketID)
		return nil
	case *mqtt.Pubcomp:
		if p.Code == mqtt.PacketIdentifierNotFound { // it was released on an earlier connection
			p.Code = mqtt.Success
		}
		return c.acknowledged(p.Type(), p.PacketID, p.Code)
	case *mqtt.Pubrel:
		delete(c.received, p.PacketID)
		c.answer(&mqtt.Pubcomp{PacketID: p.PacketID})
		return nil
	case *mqtt.Suback:
		p.UserProperties = slices.Clone(p.UserProperties) // they point into the read buffer
		return c.answered(p.PacketID, p)
	case *mqtt.Unsuback:
		return c.answered(p.PacketID, p)
	case *mqtt.Pingresp:
		if err := c.answered(pingID, p); !c.options.Ping {
			return err
		}
		return nil
	case *mqtt.Disconnect:
		return refusal(mqtt.TypeDisconnect, p.Code, p.ReasonString, p.UserProperties)
	}
	return fmt.Errorf("unexpected %s", p.Type())
}

// release answers a PUBREC with PUBREL.
func (c *Client) release(id uint16) {
	c.mu.Lock()
	if p := c.inflight[id]; p != nil {
		p.held = true
	}
	c.mu.Unlock()
	c.answer(&mqtt.Pubrel{PacketID: id})
}

// deliver passes a message to OnMessage, unless it is a duplicate at QoS 2, and acknowledges it.
func (c *Client) deliver(p *mqtt.Publish) {
	_, again := c.received[p.PacketID]
	if p.QoS < 2 || !again {
		c.options.OnMessage(p)
	}
	if p.QoS == 2 {
		c.received[p.PacketID] = struct{}{}
	}
	if !c.options.ManualAck {
		c.Ack(p.PacketID, p.QoS)
	}
}

// Ack acknowledges a message, by its packet id and its QoS. It does nothing when the connection is over.
func (c *Client) Ack(packetID uint16, qos byte) {
	switch qos {
	case 1:
		c.answer(&mqtt.Puback{PacketID: packetID})
	case 2:
		c.answer(&mqtt.Pubrec{PacketID: packetID})
	}
}

// answer sends a small packet without waiting. It does nothing if the connection has ended.
func (c *Client) answer(p mqtt.Packet) {
	c.out.appendNow(func(b []byte) []byte { return p.Append(b, c.version) })
}
