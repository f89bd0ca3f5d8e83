package upgrade

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// deviceTopics has the topics that each device may use throughout. Those with one topic have an entry.
var deviceTopics = map[string]string{
	"present": "hall/1", "unlisted": "hall/1", // a user, and a name that never was one
	"kept": "hall/1", "gone": "hall/2", // removed users; the entry of the second is deleted
	"late":  "hall/2", // likewise, but while both programs run
	"plain": "hall/1 hall/2",
}

// devices log in by certificate.
type devices struct {
	*testing.T
	*cluster.Cluster
	certificates map[string]tls.Certificate
}

// issueCertificates returns a certificate for each device, and the file of their authority.
func issueCertificates(t *testing.T) (all map[string]tls.Certificate, authorityFile string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	kit.Must(t, err)
	template := func(name string) *x509.Certificate {
		return &x509.Certificate{
			SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
			NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		}
	}
	authority := template("devices")
	authority.IsCA, authority.BasicConstraintsValid = true, true
	issue := func(c *x509.Certificate) []byte {
		der, err := x509.CreateCertificate(rand.Reader, c, authority, &key.PublicKey, key)
		kit.Must(t, err)
		return der
	}

	all = map[string]tls.Certificate{}
	for name := range deviceTopics {
		all[name] = tls.Certificate{Certificate: [][]byte{issue(template(name))}, PrivateKey: key}
	}
	authorityFile = filepath.Join(t.TempDir(), "devices.crt")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issue(authority)})
	kit.Must(t, os.WriteFile(authorityFile, text, 0o600))
	return all, authorityFile
}

func entriesOf(names ...string) string {
	const entry = "[[permissions.%q.topic]]\nfilter = %q\nallowed = ['publish']\n"
	text := "default = 'deny'\n" + fmt.Sprintf(entry, "*", "hall/#")
	for _, name := range names {
		text += fmt.Sprintf(entry, name, deviceTopics[name])
	}
	return text
}

// check logs in each device at some nodes, and tries all topics.
func (d devices) check(when string, nodes ...int) {
	d.Helper()
	for _, i := range nodes {
		for name, want := range deviceTopics {
			config := d.Nodes[i].Trust().Clone()
			config.Certificates = []tls.Certificate{d.certificates[name]}
			conn, err := tls.Dial("tcp", d.Nodes[i].MQTTS, config)
			kit.Must(d.T, err)
			device := kit.TryConnectThrough(d.T, conn, mqtt.Connect{CleanStart: true})
			if device.Connack.Code.Failed() {
				d.Fatalf("%s, node %d locks out %s: %v", when, i, name, device.Connack.Code)
			}

			var allowed []string
			for _, topic := range []string{"hall/1", "hall/2", "vault"} {
				device.MustSend(&mqtt.Publish{Topic: topic, QoS: 1, PacketID: 1})
				if !device.MustNext().(*mqtt.Puback).Code.Failed() {
					allowed = append(allowed, topic)
				}
			}
			if got := strings.Join(allowed, " "); got != want {
				d.Fatalf("%s, node %d lets %s use %q, want %q", when, i, name, got, want)
			}
			device.Close()
		}
	}
}

// retire removes users, and then all entries but the given ones, in the order that older releases need.
func (d devices) retire(removed []string, entries ...string) {
	for _, name := range removed {
		kit.Must(d.T, users.Remove(filepath.Join(d.Dir(), "users.toml"), name))
	}
	for _, n := range d.Nodes {
		n.Await("the removal", func() bool {
			_, listed := n.Request(n.Token(), "GET", "/v1/permissions", nil)
			return !strings.Contains(strings.Split(string(listed), "]")[0], removed[len(removed)-1])
		})
	}
	kit.Must(d.T, os.WriteFile(filepath.Join(d.Dir(), "permissions.toml"), []byte(entriesOf(entries...)), 0o600))
}

func (d devices) replaceDisk(node int) {
	d.Terminate(node)
	d.Wipe(node)
	d.Restart(node)
	d.WaitReady(node)
	d.check("after a wipe", node)
}

func TestAnUpgradeNeitherLocksOutNorFreesRemovedUsers(t *testing.T) {
	eachRelease(t, func(t *testing.T, r release) {
		if r.level < level.Ceilings {
			t.Skip("this release does not remember removed users")
		}

		certificates, authority := issueCertificates(t)
		_, hash := users.NewSecret()
		accounts := ""
		for _, name := range []string{"present", "kept", "gone", "late", "plain"} {
			accounts += users.Record(name, hash)
		}
		c := cluster.New(t, cluster.Config{
			Nodes:    4,
			Doors:    true,
			Programs: []cluster.Program{r.Program, r.Program, r.Program, r.Program},
			Flags:    []string{"--tls-client-ca-file", authority, "--tls-username-from-cert"},
			Files: map[string]string{
				"users.toml":       accounts,
				"permissions.toml": entriesOf("present", "unlisted", "kept", "gone", "late"),
			},
		})
		d := devices{t, c, certificates}
		d.retire([]string{"kept", "gone", "plain"}, "present", "unlisted", "kept", "late")
		d.check("before the upgrade", 0, 1, 2, 3)

		for i := range c.Nodes {
			c.Terminate(i)
			d.check("while one is down", (i+1)%4, (i+2)%4, (i+3)%4)
			c.Use(i, cluster.Program{Path: cluster.Binary(t), Flags: []string{"--level-delay", "1s"}})
			c.Restart(i)
			c.WaitReady(i)
			d.check("after a node's upgrade", 0, 1, 2, 3)

			// The old node has to believe new ones, and a new one the old.
			if i == 2 {
				d.retire([]string{"late"}, "present", "unlisted", "kept")
				d.replaceDisk(3)
				d.replaceDisk(0)
			}
		}

		for _, n := range c.Nodes {
			n.Await("the level", func() bool { s, _ := n.Status(); return s.Node.Level.Level >= level.Marks })
		}
		d.check("after the rise", 0, 1, 2, 3)
		d.replaceDisk(1)
	})
}
