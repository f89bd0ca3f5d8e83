package migrate

import (
	"net"
	"strings"
	"testing"
)

const (
	perListener = "per_listener_settings true\n"
	openLocally = "listener 1 127.0.0.1\nallow_anonymous true\n"
	gateways    = "listener 2\ncertfile c\nkeyfile k\ncafile a\nrequire_certificate 1\nuse_identity_as_username 1\n" +
		"acl_file acl\n"
)

// A variable in a container image, or foxmq setup, may move mqtt-addr to a public address.
func TestOpenListenerDoesNotGetTheFlags(t *testing.T) {
	got, err := translate(t, perListener+openLocally+gateways)
	if err != nil || !strings.Contains(got, "mqtt-addr = 'off'") || !strings.Contains(got, "listeners = ['mqtt-1']") {
		t.Errorf("%v\n%s", err, got)
	}
}

func TestClientIDsAreBoundOnlyWhereNoNameChanges(t *testing.T) {
	for text, want := range map[string]bool{
		openLocally + gateways:                          true,
		"listener 1\nallow_anonymous true\n" + gateways: false,
		openLocally + "listener 2\npassword_file p":     false,
		openLocally + "acl_file other\n" + gateways:     false,
	} {
		got, err := translate(t, perListener+text)
		if err != nil || strings.Contains(got, "\nbind-client-ids = true") != want {
			t.Errorf("%q: want %v: %v\n%s", text, want, err, got)
		}
	}
}

func TestTablesOnOnePortGetTheirOwnNames(t *testing.T) {
	got, err := translate(t, "listener 1 192.0.2.1\nlistener 1 192.0.2.2\nlistener 1 ::1")
	if err != nil || !strings.Contains(got, "name = 'mqtt-1'") || !strings.Contains(got, "name = 'mqtt-1-2'") {
		t.Errorf("%v\n%s", err, got)
	}
}

func TestWebSocketsMayNameAnInterface(t *testing.T) {
	all, _ := net.Interfaces()
	if len(all) == 0 || all[0].Flags&net.FlagLoopback == 0 || !isHost(all[0].Name) {
		t.Skip("the first interface is not a loopback with a plain name")
	}

	got, err := translate(t, "listener 1 "+all[0].Name+"\nprotocol websockets")
	if err != nil || !strings.Contains(got, "websockets-addr = '127.0.0.1:1'") {
		t.Errorf("%v\n%s", err, got)
	}
}

// Release 0.6.0 imports these files, without their second listener.
func TestFurtherListenerWithAnUnknownOptionIsLeftOut(t *testing.T) {
	for _, text := range []string{
		"listener 1\nlistener 2\nmount_point a/",
		"listener 1\ncertfile a\nlistener 2\nprotocol websockets\ncertfile b\npsk_hint h",
		perListener + "listener 1\npassword_file p\nlistener 2\ncertfile c\npassword_file q\nbind_interface lo",
	} {
		got, err := translate(t, text)
		if err != nil || !strings.Contains(got, "left out: FoxMQ lacks its option") || strings.Contains(got, ":2'") {
			t.Errorf("%q: %v\n%s", text, err, got)
		}
	}
}
