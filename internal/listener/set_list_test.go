package listener

import (
	"net"
	"testing"
)

type boundAt struct {
	net.Listener
	ip net.IP
}

func (b boundAt) Addr() net.Addr { return &net.TCPAddr{IP: b.ip, Port: 1883} }

func TestListJoinsTheSocketsOfAListener(t *testing.T) {
	// A table may have the name of a listener that the flags have turned off.
	ofFlags, table := Spec{Name: MQTT}, Spec{Name: MQTTS}
	s := Set{cfg: Config{Tables: []Spec{table}}, open: []*Socket{
		{Listener: boundAt{ip: net.IPv4zero}, spec: &ofFlags},
		{Listener: boundAt{ip: net.IPv4(127, 0, 0, 1)}, spec: &table},
		{Listener: boundAt{ip: net.IPv6loopback}, spec: &table},
	}}

	list := s.List()
	if len(list) != 2 || list[0].IsTable || !list[1].IsTable || len(list[1].Addresses) != 2 {
		t.Errorf("got %+v", list)
	}
}
