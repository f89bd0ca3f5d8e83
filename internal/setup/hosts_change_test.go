package setup

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin"
)

func TestNewSiteKeepsAnAuthority(t *testing.T) {
	old := emptySite(t)
	old.run(Request{Hosts: []string{"a"}})

	named := emptySite(t)
	named.refuse(Request{Hosts: []string{"e"}, Authority: old.path("hosts/a/tls.pem")}, "not one of an authority")
	named.refuse(Request{Hosts: []string{"e"}, Authority: old.path("hosts/a/key_0.pem")}, "belongs to no certificate")
	named.refuse(Request{Hosts: []string{"e"}, Authority: old.path(CAFile)}, "no PEM block")
	named.run(Request{Hosts: []string{"e"}, Authority: old.Dir}, "do not deploy", "foxmq restore BACKUP ")
	named.run(Request{Hosts: []string{"e"}, Authority: old.path(authorityFile)})
	named.refuse(Request{Authority: old.path("hosts/a/key_0.pem")}, "another authority")

	copied := emptySite(t)
	copied.write(CAFile, old.read(CAFile))
	copied.refuse(Request{Hosts: []string{"e"}}, "not empty")
	copied.write(authorityFile, old.read(authorityFile))
	copied.run(Request{Hosts: []string{"e"}})

	for _, f := range []*fixture{named, copied} {
		if f.read(CAFile) != old.read(CAFile) || !f.certifies("e", "e") {
			t.Error("the old devices do not trust the new host")
		}
	}
}

func TestAuthorityFromElsewhereSignsUnderItsName(t *testing.T) {
	f := emptySite(t)
	key, err := addressbook.NewKey()
	f.must(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Plant"}, NotAfter: f.Now.Add(30 * day), IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	f.must(err)
	encoded, err := addressbook.EncodeKey(key)
	f.must(err)

	f.write(authorityFile, string(encoded))
	f.write(CAFile, string(encodeCertificate(der)))
	f.run(Request{Hosts: []string{"a"}}, "the authority expires on")
	f.write(CAFile, missing)
	f.run(Request{Days: 10}, "Changed:[a]")
	if f.read(CAFile) != string(encodeCertificate(der)) || !f.certifies("a", "a") {
		t.Error("the devices do not trust the renewed certificate")
	}
}

func TestAuthorityMayHaveAnRSAKey(t *testing.T) {
	f := emptySite(t)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	f.must(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Plant"}, NotAfter: f.Now.Add(day), IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	f.must(err)
	encoded := string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))

	plant := emptySite(t)
	plant.write("ca.key", encoded)
	request := Request{Hosts: []string{"a"}, Authority: plant.path("ca.key")}
	f.refuse(request, "belongs to no certificate")
	plant.write(CAFile, string(encodeCertificate(der)))
	f.run(request)
	f.run(Request{Days: 10}, "Changed:[a]")
	if f.read(CAFile) != plant.read(CAFile) || !f.certifies("a", "a") {
		t.Error("the devices do not trust the renewed certificate")
	}

	f.write("common/ca.key", encoded)
	f.refuse(Request{}, "must reach no node")
}

func TestRenamedHostKeepsItsSecrets(t *testing.T) {
	f := foundedSite(t)
	f.up = founders
	f.write(commonTrust, "administrators = ['c', 'd']\n[[scope]]\nusers = ['d']\nnodes = ['d', 'e']")
	f.run(Request{Followers: []string{"e"}})
	f.write("hosts/d/secrets/kafka", "secret")
	before := f.files()
	tlsKey := f.certificate("d").SubjectKeyId

	for rename, want := range map[string]string{
		"d": "OLD=NEW", "x=y": "no host x", "d=A": "already", "e=f:1": "no port", "d=mqtt.example.org": "could pose",
		"d=../g": "neither",
	} {
		f.refuse(Request{Rename: []string{rename}}, want)
	}
	f.refuse(Request{Rename: []string{"d=g", "g=h"}}, "twice")
	f.refuse(Request{Rename: []string{"d=g", "c=d"}}, "exists")

	const edit = `s/"d:19793"/"g:19793"/`
	f.run(Request{Rename: []string{"d=g", "e=f"}}, edit, "Changed:[a b c g f]")
	for from, to := range map[string]string{
		"tokens/d": "tokens/g", "hosts/d/admin-token": "hosts/g/admin-token",
		"hosts/e/join-token": "hosts/f/join-token", "delivered/d/key_3.pem": "delivered/g/key_3.pem",
		"hosts/d/secrets/kafka": "hosts/g/secrets/kafka",
	} {
		if before[from] == "" || f.read(to) != before[from] || f.read(from) != missing {
			t.Errorf("%s has not moved to %s", from, to)
		}
	}
	if !f.certifies("g", "g") || f.certifies("g", "d") || string(f.certificate("g").SubjectKeyId) != string(tlsKey) {
		t.Error("the certificate has the wrong name or key")
	}
	f.expectNodes("a b c* f g*")
	f.expect(commonTrust, `users = ['d']`+"\n"+`nodes = ["g", "f"]`)
	f.expect("delivered/a/address-book.toml", `"g:19793"`)
	f.expect(EnvFile, "c:9883,g:9883")

	f.run(Request{}, edit)
	f.members[3].Address = "g:19793"
	f.up = []string{"a", "b", "c", "g"}
	f.run(Request{}, "Changed:[]", "Steps:[]")
}

func TestRenamingKeepsANameThatAPatternMayMatch(t *testing.T) {
	f := trustingSite(t)
	f.run(Request{Rename: []string{"b=g"}}, `still calls g "b"`)
	f.expectNodes("a b c* d*")
}

func TestTokenIsReplacedWhenAsked(t *testing.T) {
	f := foundedSite(t)
	old := f.read("tokens/b")
	f.write("hosts/b/admin-token", "damaged")
	f.refuse(Request{NewTokens: []string{"e"}}, "no host e")
	f.run(Request{NewTokens: []string{"B"}}, "Changed:[b]")
	if token := f.read("tokens/b"); token == old || token != f.read("hosts/b/admin-token") {
		t.Error("the two copies do not have one new token")
	}
	f.run(Request{}, "Changed:[]")
}

func TestNewHostsAreToldOfTheSharedName(t *testing.T) {
	f := foundedSite(t)
	f.up = founders
	f.run(Request{Members: []string{"g"}, Remove: []string{"d"}},
		"g lacks the shared name", "g --name mqtt.example.org")
	f.run(Request{Hosts: []string{"g"}, Names: []string{"mqtt.example.org"}}, "Changed:[g]")
	f.run(Request{Followers: []string{"e"}, Names: []string{"mqtt.example.org"}}, "e has the shared name")

	f.write(commonSettings, "quic = true")
	f.run(Request{}, "restart the members first")

	f.write(commonSettings, "quic = true\nmessage-expiry = 'a/#=1h'")
	if said := f.run(Request{}, "Changed:[a"); strings.Contains(said, "restart the members") {
		t.Errorf("a setting that is reloaded asks for a restart: %s", said)
	}
}

func TestHostWithANewKeyKeepsItsNamesUnlessItGetsOthers(t *testing.T) {
	for _, names := range [][]string{nil, {"new.example.org"}} {
		f := foundedSite(t)
		f.up = founders
		f.run(Request{Members: []string{"c"}, Remove: []string{"c"}, Names: names})
		if kept := f.certifies("c", "mqtt.example.org"); kept != (names == nil) {
			t.Errorf("with --name %q, the shared name is kept: %v", names, kept)
		}
	}
}

func TestCommandsFitAClusterThatWasReplacedAndRecovered(t *testing.T) {
	for survivor, others := range map[string]string{"a": "b c g", "g": "a b c"} {
		f := foundedSite(t)
		book := f.read("hosts/a/address-book.toml")
		f.up = founders
		f.run(Request{Members: []string{"g"}, Remove: []string{"d"}, Followers: []string{"e"}})
		f.write("hosts/g/address-book.toml", book) // as foxmq members replace does

		f.up = []string{survivor}
		f.alone = true
		f.members = []admin.Member{{Key: "recovered", Address: "127.0.0.1:19793"}}
		f.known = nil
		added := strings.ReplaceAll(others+" ", " ", ":19793 ")
		f.run(Request{Members: strings.Fields(others)}, "members add "+added+"--admin "+survivor+" --own-addr")
		f.expect("hosts/g/address-book.toml", missing)

		f.run(Request{Followers: []string{"e"}}, "does not have the invitation of e")
		f.run(Request{Followers: []string{"e"}, Remove: []string{"e"}}, "invited e", "Steps:[]")
	}
}
