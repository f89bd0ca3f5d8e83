package devcmd

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
)

func TestDevListensOnLoopbackUnlessToldOtherwise(t *testing.T) {
	settings, d := newDevSettings(), &dev{nodes: 4, err: &bytes.Buffer{}}
	if err := settings.flags.Parse([]string{"--mqtts", "--quic", "--quic-addr", ":4000"}); err != nil {
		t.Fatal(err)
	}
	if err := settings.apply(d, settings.flags); err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(d.listeners), "[{mqtts tcp 127.0.0.1 8883} {quic udp 0.0.0.0 4000}]"; got != want {
		t.Errorf("listeners %s, want %s", got, want)
	}
}

func TestDevGivesFollowersNoSettingsOfMembers(t *testing.T) {
	settings, d := newDevSettings(), &dev{nodes: 1, followers: 1, err: &bytes.Buffer{}}
	if err := settings.flags.Parse([]string{"--hold-level", "--sparkplug"}); err != nil {
		t.Fatal(err)
	}
	if err := settings.apply(d, settings.flags); err != nil {
		t.Fatal(err)
	}

	const hold = "FOXMQ_HOLD_LEVEL=true"
	if !slices.Equal(d.memberSettings, []string{hold}) || slices.Contains(d.settings, hold) {
		t.Errorf("all nodes get %q, and members also %q", d.settings, d.memberSettings)
	}
}

func TestDevKeepsBothVersionsWithExactAddresses(t *testing.T) {
	settings, d := newDevSettings(), &dev{nodes: 1, err: &bytes.Buffer{}}
	args := []string{"--exact-addresses", "--mqtts", "--quic", "--quic-addr", ":4000"}
	if err := settings.flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	if err := settings.apply(d, settings.flags); err != nil {
		t.Fatal(err)
	}
	if got, want := d.listeners[0].address(1)+" "+d.listeners[1].address(2), "127.0.0.1:1 :2"; got != want {
		t.Errorf("listeners %s, want %s", got, want)
	}
}
