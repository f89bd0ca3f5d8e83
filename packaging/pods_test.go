package packaging

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// secrets has the files of each Secret, by their names.
type secrets map[string]map[string][]byte

// pods are the pods of a StatefulSet as containers, with what the kubelet would give them.
type pods struct {
	set     appsv1.StatefulSet
	name    string // of their network, and the beginning of the containers' names
	secrets secrets
	claims  []string // the directory of each pod's data, which outlasts the pod
	running []string // the containers
}

// podsOf makes a network for the pods.
func podsOf(t *testing.T, set *appsv1.StatefulSet) *pods {
	t.Helper()
	needImage(t)
	p := &pods{set: *set, name: fmt.Sprintf("%spods%d", set.Name, os.Getpid()), secrets: secrets{}}
	for range p.count() {
		p.claims = append(p.claims, p.volume(t, &set.Spec.Template.Spec, "data"))
	}

	docker(t, "network", "create", p.name)
	t.Cleanup(func() { docker(t, "network", "rm", p.name) })
	return p
}

// newPods returns the pods of the plain manifest, with the one Secret that it needs.
func newPods(t *testing.T) *pods {
	t.Helper()
	p := podsOf(t, &read(t).set)
	dir := t.TempDir()
	prepare := []string{"run", "--rm", "--user", fmt.Sprint(os.Getuid()), "-v", dir + ":/foxmq.d", image}
	book := append(prepare, "address-book", "from-list")
	for i := range p.count() {
		book = append(book, p.host(i)+":19793")
	}
	docker(t, book...)
	docker(t, append(prepare, "user", "add", "alice", "secret")...)
	p.secrets["foxmq"] = filesIn(t, dir)
	return p
}

func filesIn(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	found := map[string][]byte{}
	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	for _, file := range files {
		data, err := os.ReadFile(file)
		must(t, err)
		found[filepath.Base(file)] = data
	}
	return found
}

func (p *pods) count() int             { return int(*p.set.Spec.Replicas) }
func (p *pods) container(i int) string { return fmt.Sprint(p.name, "-", p.set.Name, "-", i) }

func (p *pods) host(i int) string {
	return fmt.Sprintf("%s-%d.%s", p.set.Name, i, p.set.Spec.ServiceName)
}

// start starts all pods, and waits until their probes succeed.
func (p *pods) start(t *testing.T) {
	t.Helper()
	spec := p.set.Spec.Template.Spec
	node := spec.Containers[0]
	t.Cleanup(func() { p.remove(t) })
	for i := range p.count() {
		inPod := strings.NewReplacer("$(NUMBER)", fmt.Sprint(i))
		args := []string{
			"run", "-d", "--name", p.container(i), "--network", p.name, "--network-alias",
			p.host(i), "--read-only", "--cap-drop", "ALL",
			"--user", fmt.Sprintf("%d:%d", *spec.SecurityContext.RunAsUser, *spec.SecurityContext.RunAsGroup),
			"--group-add", fmt.Sprint(os.Getgid()), // the group of the files, instead of fsGroup
			fmt.Sprint("--interactive=", node.Stdin),
		}
		for _, e := range node.Env {
			if from := e.ValueFrom; from != nil && from.SecretKeyRef != nil {
				e.Value = string(p.secrets[from.SecretKeyRef.Name][from.SecretKeyRef.Key])
			}
			args = append(args, "-e", e.Name+"="+e.Value)
		}
		mounted := map[string]string{}
		for _, mount := range node.VolumeMounts {
			from := p.volume(t, &spec, mount.Name)
			if mount.Name == "data" {
				from = p.claims[i]
			}

			// The kubelet makes the place for a nested mount.
			if outer := mounted[filepath.Dir(mount.MountPath)]; outer != "" {
				must(t, os.Mkdir(filepath.Join(outer, filepath.Base(mount.MountPath)), 0o755))
			}
			mounted[mount.MountPath] = from
			bind := filepath.Join(from, inPod.Replace(mount.SubPathExpr)) + ":" + mount.MountPath
			if mount.ReadOnly {
				bind += ":ro"
			}
			args = append(args, "-v", bind)
		}
		docker(t, append(append(args, node.Image), node.Args...)...)
		p.running = append(p.running, p.container(i))
	}

	if node.ReadinessProbe == nil && node.LivenessProbe == nil {
		return
	}
	for i := range p.count() {
		probe := append([]string{"exec", p.container(i)}, node.ReadinessProbe.Exec.Command...)
		for late := time.Now().
			Add(2 * time.Minute); exec.Command("docker", probe...).Run() != nil; time.Sleep(time.Second) {
			if time.Now().After(late) {
				t.Fatalf("pod %d is not ready:\n%s", i, docker(t, "logs", p.container(i)))
			}
		}
		docker(t, append([]string{"exec", p.container(i)}, node.LivenessProbe.Exec.Command...)...)
	}
}

// remove kills and deletes the pods.
func (p *pods) remove(t *testing.T) {
	t.Helper()
	if len(p.running) > 0 {
		docker(t, append([]string{"rm", "-f", "-v"}, p.running...)...)
		p.running = nil
	}
}

// foxmq runs a command in a pod, as kubectl exec -i does, and returns its standard output.
func (p *pods) foxmq(t *testing.T, i int, input []byte, command string) []byte {
	t.Helper()
	args := append([]string{"exec", "-i", p.container(i), "/foxmq"}, strings.Fields(command)...)
	cmd := exec.Command("docker", args...)
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stderr = &strings.Builder{}

	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("foxmq %s in pod %d: %v\n%s%s", command, i, err, out, cmd.Stderr)
	}
	return out
}

// preStop returns the arguments with which docker runs a pod's hook, as the kubelet does before it
// stops the pod.
func (p *pods) preStop(i int) []string {
	hook := p.set.Spec.Template.Spec.Containers[0].Lifecycle.PreStop
	return append([]string{"exec", p.container(i)}, hook.Exec.Command...)
}

// volume makes the directory that the kubelet would mount: an empty one for data, or for a Secret
// links to its files in ..data.
func (p *pods) volume(t *testing.T, spec *corev1.PodSpec, name string) string {
	t.Helper()
	dir := t.TempDir()
	must(t, os.Chmod(dir, 0o777)) // instead of fsGroup
	for _, v := range spec.Volumes {
		if v.Name != name || v.EmptyDir != nil {
			continue
		}
		must(t, os.Mkdir(filepath.Join(dir, "..version"), 0o755))
		must(t, os.Symlink("..version", filepath.Join(dir, "..data")))
		if v.Secret != nil {
			p.project(t, dir, v.Secret)
			continue
		}
		for _, source := range v.Projected.Sources {
			s := source.Secret
			p.project(t, dir, &corev1.SecretVolumeSource{SecretName: s.Name, Items: s.Items, Optional: s.Optional})
		}
	}
	return dir
}

// project puts the files of a Secret into a volume.
func (p *pods) project(t *testing.T, dir string, from *corev1.SecretVolumeSource) {
	t.Helper()
	secret, items := p.secrets[from.SecretName], from.Items
	optional := from.Optional != nil && *from.Optional
	if secret == nil && !optional {
		t.Fatalf("the pod waits for the Secret %s", from.SecretName)
	}
	if len(items) == 0 {
		for key := range secret {
			items = append(items, corev1.KeyToPath{Key: key, Path: key})
		}
	}
	mode := fs.FileMode(corev1.SecretVolumeSourceDefaultMode)
	if from.DefaultMode != nil {
		mode = fs.FileMode(*from.DefaultMode)
	}
	for _, item := range items {
		if data, ok := secret[item.Key]; ok {
			must(t, os.WriteFile(filepath.Join(dir, "..version", item.Path), data, mode))
			must(t, os.Symlink(filepath.Join("..data", item.Path), filepath.Join(dir, item.Path)))
		} else if !optional {
			t.Fatalf("the Secret %s has no %s", from.SecretName, item.Key)
		}
	}
}

// TestPodsHaveSecretsAndAuthorities bridges a message to an HTTPS server that has a private
// authority and wants a secret.
func TestPodsHaveSecretsAndAuthorities(t *testing.T) {
	p := newPods(t)
	gateway := docker(t, "network", "inspect", "-f", "{{(index .IPAM.Config 0).Gateway}}", p.name)
	hook := startWebhook(t, strings.TrimSpace(gateway))
	p.secrets["foxmq-authorities"] = map[string][]byte{"ours.pem": hook.authority}
	p.secrets["foxmq-secrets"] = map[string][]byte{"login": []byte("Bearer sesame\n")}
	p.secrets["foxmq"]["bridges.toml"] = fmt.Appendf(nil, `
[[bridge]]
name = "alarms"
out = [{ filter = "alarms/#" }]
webhook = { url = %q, secret-headers = { Authorization = { file = "login" } } }
`, hook.url)
	p.start(t)
	docker(t, "exec", p.container(0), "/foxmq", "bridge", "apply", "/etc/foxmq/bridges.toml")
	docker(t, "exec", p.container(0), "/foxmq", "pub", "-u", "alice", "-P", "secret", "-q", "1", "alarms/fire", "now")
	select {
	case login := <-hook.logins:
		if login != "Bearer sesame" {
			t.Errorf("the webhook was sent %q", login)
		}
	case <-time.After(time.Minute):
		t.Errorf("the webhook got nothing:\n%s", docker(t, "exec", p.container(0), "/foxmq", "bridge", "list"))
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func docker(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command("docker", args...).CombinedOutput()
	if err != nil {
		t.Errorf("docker %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}
