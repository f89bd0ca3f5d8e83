package listener

import "testing"

func TestNameNeedsAVerifiedCertificate(t *testing.T) {
	field := func(kind byte, value string) string { return string([]byte{kind, 0, byte(len(value))}) + value }
	const verified, failed = "\x00\x00\x00\x00", "\x00\x00\x00\x15"
	ann := field(0x21, "TLSv1.3") + field(0x22, "ann")

	for fields, want := range map[string]string{
		field(0x20, "\x07"+verified+ann):                       "ann",
		field(0x20, "\x05"+verified+ann):                       "ann", // a resumed session
		field(0x02, "host") + field(0x20, "\x03"+verified+ann): "ann",
		field(0x20, "\x07"+failed+ann):                         "",
		field(0x20, "\x01"+verified+ann):                       "", // no certificate
		field(0x20, "\x06"+verified+ann):                       "", // no TLS
		field(0x20, "\x07"+verified) + field(0x22, "ann"):      "",
		field(0x02, field(0x20, "\x07"+verified+ann)):          "", // within the name that the client has dialed
		field(0x20, "\x07"+verified+field(0x22, "a\x00n")):     "",
		field(0x20, "\x07"+verified+field(0x22, "\xe4nn")):     "",
		field(0x20, "\x07"+verified+"\x22\x00\x09ann"):         "",
		field(0x20, "\x07\x00"):                                "",
	} {
		if got := certifiedName([]byte(fields)); got != want {
			t.Errorf("%q: got %q, want %q", fields, got, want)
		}
	}
}
