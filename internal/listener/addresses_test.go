package listener

import (
	"errors"
	"net"
	"runtime"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/util/socket"
)

func TestCollidingAddressesAreFound(t *testing.T) {
	linux := runtime.GOOS == "linux"
	for _, c := range []struct {
		flag, kind, table string
		exact, collides   bool
	}{
		{"127.0.0.1:1", MQTT, "127.0.0.1:01", false, true},
		{"127.0.0.1:1", WebSockets, "localhost:1", false, true},
		{"0.0.0.0:1", MQTT, "127.0.0.1:1", false, linux},
		{"0.0.0.0:1", MQTT, "[::]:1", false, true},
		{"0.0.0.0:1", MQTT, "[::]:1", true, false},
		{"name:1", MQTT, "name:1", false, true},
		{"127.0.0.1:1", MQTT, "192.0.2.1:1", false, false},
		{"127.0.0.1:1", QUIC, "127.0.0.1:1", false, false},
		{"127.0.0.1:0", MQTT, "127.0.0.1:0", false, false},
	} {
		config := Config{MQTTAddr: c.flag, ExactAddresses: c.exact, Tables: []Spec{{Kind: c.kind, Address: c.table}}}
		if err := config.CheckAddresses(false); (err != nil) != c.collides {
			t.Errorf("%+v: %v", c, err)
		}
	}

	admin := Config{MQTTAddr: "127.0.0.1:1", AdminAddr: "127.0.0.1:1"}
	if admin.CheckAddresses(false) == nil || admin.CheckAddresses(true) != nil {
		t.Error("the admin listener must collide, unless it falls back to a free port")
	}
}

func TestNameIsBoundOnTheAddressesThatTheMachineHas(t *testing.T) {
	var tried []string
	withoutIPv6 := func(network, address string) (net.Addr, error) {
		tried = append(tried, network+" "+address)
		if network == "tcp6" {
			return nil, socket.ErrNoAddress
		}
		return &net.TCPAddr{Port: 7}, nil
	}

	p := planned{Spec: Spec{Kind: MQTT, Address: "localhost:0"}, exact: true}
	if err := p.bind(withoutIPv6); err != nil || !slices.Equal(tried, []string{"tcp4 127.0.0.1:0", "tcp6 [::1]:7"}) {
		t.Errorf("tried %q: %v", tried, err)
	}

	p.Address = "[::1]:1"
	if err := p.bind(withoutIPv6); !errors.Is(err, socket.ErrNoAddress) {
		t.Errorf("a listener without any socket: %v", err)
	}
}
