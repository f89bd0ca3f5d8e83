package hint

import "testing"

func TestHintSuggestsTheClosestName(t *testing.T) {
	words := []string{"status", "address-book", "mqtt-addr", "mqtts-addr", "mqtts", "log", "add"}
	for typed, want := range map[string]string{
		"status": "status", "statsu": "status", "STATUS": "status", "stat": "status", "address-bok": "address-book",
		"mqtt-adr": "mqtt-addr", "mqtts-adr": "mqtts-addr", "logs": "log", "ad": "add",
		"frobnicate": "", "s": "", "": "", "gol": "",
	} {
		if got := closest(typed, words); got != want {
			t.Errorf("%q: got %q, want %q", typed, got, want)
		}
	}
}
