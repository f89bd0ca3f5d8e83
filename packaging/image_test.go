package packaging

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const image = "foxmq:latest"

func needImage(t *testing.T) {
	t.Helper()
	if exec.Command("docker", "image", "inspect", image).Run() != nil {
		t.Skip("Docker does not run, or has no image: make image")
	}
}

func TestTheImageHasThePublicAuthorities(t *testing.T) {
	needImage(t)
	container, file := strings.TrimSpace(docker(t, "create", image)), filepath.Join(t.TempDir(), "roots")
	defer docker(t, "rm", "-v", container)
	docker(t, "cp", container+":/etc/ssl/certs/ca-certificates.crt", file) // the first place where Go looks on Linux
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		root, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, root.Subject.CommonName)
	}
	for _, want := range []string{"ISRG Root X1", "Amazon Root CA 1", "DigiCert Global Root G2", "GTS Root R1"} {
		if !slices.Contains(names, want) {
			t.Errorf("%s is not among the %d authorities", want, len(names))
		}
	}
}

func TestTheImageHasTheLicenses(t *testing.T) {
	needImage(t)
	container := strings.TrimSpace(docker(t, "create", image))
	defer docker(t, "rm", "-v", container)

	dir := t.TempDir()
	docker(t, "cp", container+":/foxmq", dir)
	docker(t, "cp", container+":"+licenseDir+"/.", dir)

	checkLicenses(t, filepath.Join(dir, "foxmq"), dir)
	if !strings.Contains(readText(t, filepath.Join(dir, "CA-CERTIFICATES.txt")), "Mozilla Public License") {
		t.Error("the certificates' licence is missing")
	}
}

func TestTheImageIsLabeledWithItsVersion(t *testing.T) {
	needImage(t)
	const format = `{{index .Config.Labels "org.opencontainers.image.version"}}`
	label := strings.TrimSpace(docker(t, "image", "inspect", "-f", format, image))

	if line := docker(t, "run", "--rm", image, "version"); !strings.Contains(line, "foxmq "+label+" ") {
		t.Errorf("the label is %q, and the program says %q", label, line)
	}
}

func TestAPromptWithoutATerminalNamesTheRemedy(t *testing.T) {
	needImage(t)
	out, err := exec.Command("docker", "run", "--rm", image, "user", "add", "alice").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "docker run -it") {
		t.Errorf("%v: %s", err, out)
	}
}
