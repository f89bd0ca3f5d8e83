package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users/mosquitto"
)

// login says who may use a listener. With authorities, clients log in by certificate only.
type login struct {
	passwords, acl, authorities string
	anonymous                   bool
}

// addListeners translates the listeners that FoxMQ can have together: one of each kind, with the
// same logins and certificate.
func (t *translation) addListeners() {
	port, bind := t.unnamed.take("port"), t.unnamed.take("bind_address")

	// Mosquitto then serves only its own machine, and needs no login.
	local := port.value+bind.value == "" && len(t.listeners) == 0
	if local {
		bind.value = "127.0.0.1"
		t.note(option{},
			"no listener, so only this machine can connect, as in Mosquitto 2; to change that, set mqtt-addr")
	}
	if port.value+bind.value != "" {
		first := append(t.unnamed, option{
			cmp.Or(port.label, bind.label), "listener", cmp.Or(port.value, "1883") + " " + bind.value,
		})
		t.listeners, t.unnamed = slices.Insert(t.listeners, 0, &first), nil
	}
	shared := section{t.global.take("password_file"), t.global.take("acl_file"), t.global.take("allow_anonymous")}
	var logins []login
	for _, s := range t.listeners {
		*s = slices.DeleteFunc(slices.Concat(shared, *s), func(o option) bool { return o.name == "" })
		logins = append(logins, t.takeLogin(s, local))
	}
	guarded := slices.IndexFunc(logins, func(l login) bool { return !l.anonymous && l.passwords+l.authorities != "" })
	chosen := logins[max(0, guarded)] // the first that demands credentials, or else the first
	for i, s := range t.listeners {
		t.addListener(s, logins[i], chosen)
	}
	if t.settings["mqtt-addr"] == nil {
		t.want(t.settings["unix-socket"] == nil, option{label: "listener 0"},
			"FoxMQ also listens on TCP; add a plain listener")
		t.note(option{}, "FoxMQ always has a plain listener; it gets a free port of 127.0.0.1, with the same logins")
		t.settings["mqtt-addr"] = "127.0.0.1:0"
	}
	t.addLogin(chosen)
}

func (t *translation) takeLogin(s *section, local bool) login {
	passwords, acl := abs(s.take("password_file").value), abs(s.take("acl_file").value)
	anonymous := cmp.Or(s.take("listener_allow_anonymous").value, s.take("allow_anonymous").value, fmt.Sprint(local))
	if o := s.take("require_certificate"); o.value == "true" {
		authorities := abs(s.take("cafile").value)
		named := s.take("use_identity_as_username").value == "true" && authorities != ""
		t.want(named, o,
			"FoxMQ can require a certificate only as the login; that takes cafile and use_identity_as_username true")
		return login{acl: acl, authorities: authorities}
	}
	return login{passwords: passwords, acl: acl, anonymous: anonymous == "true"}
}

// takeCertificate returns a listener's certificate file. Mosquitto completes its chain from cafile,
// which FoxMQ does not.
func (t *translation) takeCertificate(s *section) string {
	cert, chain := abs(s.take("certfile").value), s.take("cafile")
	full := filepath.Join(filepath.Dir(cert), "fullchain.pem") // as Certbot names it
	if _, err := os.Stat(full); err == nil && filepath.Base(cert) == "cert.pem" {
		return full
	}
	if chain.value != "" && cert != full {
		t.note(chain, "not sent to clients; if it has intermediate certificates, append them to certfile")
	}
	return cert
}

func (t *translation) addListener(s *section, own, chosen login) {
	o, cert := s.take("listener"), t.takeCertificate(s)
	words := append(strings.Fields(o.value), "")
	port, host := words[0], words[1] // Mosquitto ignores further words
	_, err := strconv.ParseUint(port, 10, 16)
	valid := port == "0" && host != "" || port[0] != '0' && (host == "" || isHost(host))
	t.want(err == nil && valid, o,
		"want a port up to 65535 and an optional host without brackets, or 0 and a socket's path")

	domain := s.take("socket_domain")
	anyHost, known := map[string]string{"": "", "ipv4": "0.0.0.0", "ipv6": "::"}[domain.value]
	t.want(known, domain, "want ipv4 or ipv6")
	host = cmp.Or(host, anyHost)

	kind := kinds[cmp.Or(s.take("protocol").value, "mqtt")][cert != ""]
	key, addr := kind+"-addr", net.JoinHostPort(host, port)
	if port == "0" {
		key, addr = "unix-socket", abs(host)
	}

	switch earlierCert := t.settings["tls-cert-file"]; {
	case kind == "":
		t.note(o, "left out: FoxMQ supports only the protocols mqtt and websockets")
	case port == "0" && kind != "mqtt":
		t.note(o, "left out: FoxMQ's Unix socket supports neither TLS nor WebSockets")
	case own.authorities != "" && kind != "mqtts":
		t.note(o, "left out: client certificates are imported only for MQTT over TLS")
	case own != chosen:
		t.note(o, "left out: its logins differ from another listener's, and FoxMQ's listeners share theirs")
	case t.settings[key] != nil:
		t.note(o, "left out: FoxMQ has one listener of each kind, and an earlier one is of this kind")
	case cert != "" && earlierCert != nil && earlierCert != cert:
		t.note(o, "left out: an earlier listener has another certificate, and FoxMQ's listeners share one")
	default:
		t.settings[key], t.settings[kind] = addr, true
		delete(t.settings, "mqtt") // the plain listener has no switch
		if crl := s.take("crlfile").value; own.authorities != "" {
			maps.Copy(t.settings, table{
				"tls-client-ca-file":     own.authorities,
				"tls-client-crl-file":    abs(crl),
				"tls-username-from-cert": true,
			})
		}
		maps.Copy(t.settings, present(table{"tls-cert-file": cert, "tls-key-file": abs(s.take("keyfile").value)}))

		ip := net.ParseIP(host)
		t.ipv4, t.ipv6 = t.ipv4 || ip.To4() != nil, t.ipv6 || strings.Contains(host, ":") && !ip.IsLoopback()
		if ip.IsUnspecified() {
			t.note(o, "users.toml denies the other IP version, on all listeners")
			t.access = append(t.access, table{"action": "deny", "networks": unreached[ip.String()]})
		}
		shutOut := t.ipv4 && t.ipv6 && t.access != nil // the rule for one listener denies all clients of another
		t.want(!shutOut, o,
			"FoxMQ cannot limit the IP version per listener; to serve both, import a copy without 0.0.0.0, :: and socket_domain")
		return
	}
	*s = nil // its other options no longer matter
}

func (t *translation) addLogin(l login) {
	others := "allow" // what a client may do that no source knows, such as one with a certificate
	if l.acl != "" {
		others = "deny"
		t.note(option{label: l.acl},
			`patterns are as strict as in Mosquitto 2.1; for 2.0, set version = "2.0" in foxmq.toml`)
		for _, line := range mosquitto.FindIneffective(l.acl, topic.Settings{}) {
			t.note(option{label: line.Place}, line.String())
		}
		if l.passwords == "" {
			l.passwords = t.addFile("passwords", nil)
			t.note(option{label: l.passwords},
				"a user has no rights until mosquitto_passwd adds it here; with a certificate, use a random password")
		}
	}
	t.addFile(config.PermissionsFile, t.encode(table{"default": others}))
	t.settings["allow-anonymous-login"] = l.anonymous && l.passwords == ""
	if l.passwords != "" {
		source := table{
			"type":            "mosquitto",
			"version":         "2.1",
			"password-file":   l.passwords,
			"acl-file":        l.acl,
			"allow-anonymous": l.anonymous,
		}
		t.settings[config.SourcesKey] = []table{present(source)}
	}
}
