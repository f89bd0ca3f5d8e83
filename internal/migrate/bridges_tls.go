package migrate

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/files"
)

// systemAuthorities is the directory in which Linux distributions keep the public authorities.
const systemAuthorities = "/etc/ssl/certs"

// isHashName matches the names under which OpenSSL looks for certificates in a directory.
var isHashName = anyOf(`[0-9a-f]{8}\.\d+`)

// addTLS adds the keys for TLS to the table [bridge.mqtt], and reports whether the bridge uses TLS.
func (t *translation) addTLS(remote table, s *section, name string) (encrypted bool) {
	file := s.take("bridge_cafile")
	dir := s.take("bridge_capath")
	insecure := s.take("bridge_insecure")
	trustsSystem := s.take("bridge_tls_use_os_certs").value == "true"
	if filepath.Clean(dir.value) == systemAuthorities {
		trustsSystem = true
		dir = option{}
	}

	addSecret := func(kind string, data []byte) {
		remote[kind+"-file"] = t.addFile(filepath.Join(spec.SecretsDir, name+"."+kind+".pem"), data)
	}
	hasOwn := file.value != "" || dir.value != ""
	var authorities []byte
	if hasOwn {
		authorities = t.joinAuthorities(file, dir, trustsSystem)
		addSecret("ca", authorities)
	}
	if o := s.take("bridge_certfile"); o.value != "" {
		addSecret("cert", withIntermediates(t.readBridgePEM(o), authorities))
	}
	if o := s.take("bridge_keyfile"); o.value != "" {
		addSecret("key", t.readBridgePEM(o))
	}
	if !hasOwn && !trustsSystem {
		return false
	}

	remote["name-check"] = tlsutil.CommonName
	if insecure.value == "true" {
		remote["name-check"] = tlsutil.AnyName
		t.note(insecure, "as in Mosquitto, whoever has a certificate of a trusted authority can pose as the server; "+
			"if the server's name is right, remove name-check")
	}
	return true
}

// joinAuthorities returns the text of a bridge's ca-file. That key replaces the system's
// authorities, so they are copied too if Mosquitto trusts them.
func (t *translation) joinAuthorities(file, dir option, trustsSystem bool) (text []byte) {
	if file.value != "" {
		text = t.readBridgePEM(file)
	}

	if dir.value != "" {
		found, err := readHashed(dir.value)
		t.want(err == nil, dir, fmt.Sprint(err))
		t.want(err != nil || len(text)+len(found) > 0, dir,
			"it has no certificate that Mosquitto would find; run `openssl rehash` on it")
		text = append(text, found...)
	}
	if trustsSystem {
		found, _ := readHashed(systemAuthorities) // the system may have none
		text = append(text, found...)
	}

	if dir.value != "" || trustsSystem {
		t.note(cmp.Or(dir, file), "the authorities are copied into ca-file, which does not follow later changes")
	}
	return text
}

// withIntermediates completes a lone certificate with its issuers among the authorities, except the
// root. OpenSSL sends them too, and the server may know only the root.
func withIntermediates(text, authorities []byte) []byte {
	own := certificatesIn(text)
	if len(own) != 1 {
		return text
	}

	unused := slices.DeleteFunc(certificatesIn(authorities), func(c *x509.Certificate) bool {
		return bytes.Equal(c.RawIssuer, c.RawSubject)
	})
	for last := own[0]; ; {
		at := slices.IndexFunc(unused, func(c *x509.Certificate) bool {
			return bytes.Equal(last.RawIssuer, c.RawSubject) && last.CheckSignatureFrom(c) == nil
		})
		if at < 0 {
			return text
		}

		last = unused[at]
		unused = slices.Delete(unused, at, at+1)
		text = slices.Concat(text, []byte("\n"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: last.Raw}))
	}
}

// certificatesIn returns the usable certificates of a PEM text. The node warns of the rest.
func certificatesIn(text []byte) (all []*x509.Certificate) {
	for _, block := range files.ParseBlocks("", text).All(nil, "CERTIFICATE") {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, cert)
		}
	}
	return all
}

func (t *translation) readBridgePEM(o option) []byte {
	data, err := files.ReadPEM(o.value)
	t.want(err == nil, o, fmt.Sprint(err))
	return data
}

// readHashed joins the files of a directory that OpenSSL trusts. Like OpenSSL, it skips those that
// cannot be read, such as links to certificates that were removed.
func readHashed(dir string) (text []byte, _ error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	unique := map[string]bool{} // a file may have a link for each version of the hash
	for _, entry := range entries {
		if !isHashName(entry.Name()) {
			continue
		}
		if data, err := files.ReadPEM(filepath.Join(dir, entry.Name())); err == nil {
			unique[string(data)] = true
		}
	}

	for _, data := range slices.Sorted(maps.Keys(unique)) {
		text = append(text, "\n"+data...)
	}
	return text, nil
}
