package packaging

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// helm runs Helm against the server, and runs the Jobs that it creates. An error has what
// Helm printed.
func (s *apiServer) helm(t *testing.T, args ...string) error {
	t.Helper()
	cmd := helmCommand(t, append(args, "--kubeconfig", s.kubeconfig)...)
	cmd.Env = append(cmd.Env, "KUBE_FEATURE_WatchListClient=false") // list first, and then watch
	ended := make(chan error, 1)
	go func() { ended <- cmd.Run() }()
	for {
		select {
		case job := <-s.jobs:
			s.runJob(t, job)
			s.jobDone <- struct{}{}
		case err := <-ended:
			if err != nil {
				return fmt.Errorf("helm %v: %w: %s", args, err, cmd.Stderr)
			}
			return nil
		}
	}
}

// pods returns the pods of a release, with the Secrets that the server has for them.
func (s *apiServer) pods(t *testing.T, release string, others ...string) *pods {
	t.Helper()
	var set appsv1.StatefulSet
	if !s.get(t, "statefulsets/"+release, &set) {
		t.Fatal("there is no StatefulSet")
	}
	p := podsOf(t, &set)
	for _, name := range append(others, release, release+"-files") {
		p.secrets[name] = s.secret(t, name)
	}
	return p
}

func TestInstallIsTheOnlyCommand(t *testing.T) {
	needImage(t)
	s := startAPIServer(t)
	must(t, s.helm(t, "install", "mq", chart, "--set", "members=5"))
	p := s.pods(t, "mq")
	p.start(t)
	docker(t, "exec", p.container(0), "/foxmq", "status") // these three are in the chart's notes
	docker(t, "exec", p.container(0), "/foxmq", "user", "add", "--cluster", "alice", "secret")
	docker(t, "exec", p.container(0), "/foxmq", "user", "permit", "--cluster", "alice", "all #")
	docker(t, "exec", p.container(0), "/foxmq", "pub", "-u", "alice",
		"-P", "secret", "-q", "1", "-r", "greeting", "hello")
	got := docker(t, "exec", p.container(4), "/foxmq", "sub", "-u", "alice", "-P", "secret", "-C", "1", "greeting")
	if got != "hello\n" {
		t.Errorf("the last pod has %q", got)
	}
}

func TestProbesAndCommandsFollowTheSettings(t *testing.T) {
	needImage(t)
	s := startAPIServer(t)
	must(t, s.helm(t, "install", "foxmq", chart, "--set", "members=1,podSecurityContext.runAsUser=1234",
		"--set-literal", `files.foxmq=admin-addr = "127.0.0.1:9000"`))

	p := s.pods(t, "foxmq")
	p.start(t)
	p.foxmq(t, 0, nil, "status")
	if user := docker(t, "inspect", "-f", "{{.Config.User}}", p.container(0)); user != "1234:65532\n" {
		t.Errorf("the pod runs as %s", user)
	}
}

func TestKeysAndTokensStay(t *testing.T) {
	needImage(t)
	s := startAPIServer(t)
	must(t, s.helm(t, "install", "foxmq", chart, "--set", "prometheus.enabled=true"))
	keys, tokens := s.secret(t, "foxmq"), s.secret(t, "foxmq-files")
	if len(keys) != 5 || len(tokens["admin-token"]) == 0 {
		t.Fatalf("the Secrets have %v and %v", slices.Sorted(maps.Keys(keys)), slices.Sorted(maps.Keys(tokens)))
	}
	must(t, s.helm(t, "upgrade", "foxmq", chart, "--set", "prometheus.enabled=true,image=foxmq:next"))
	if !reflect.DeepEqual(s.secret(t, "foxmq-files"), tokens) {
		t.Error("an upgrade has changed the tokens")
	}
	for _, command := range []string{"upgrade foxmq ./helm --reset-values", "uninstall foxmq", "install foxmq ./helm"} {
		must(t, s.helm(t, strings.Fields(command)...))
		if !reflect.DeepEqual(s.secret(t, "foxmq"), keys) {
			t.Fatalf("helm %s has changed the keys", command)
		}
	}
}

func TestTheChartMustFitTheCluster(t *testing.T) {
	s := startAPIServer(t)
	refused := func(want string, values ...string) {
		t.Helper()
		err := s.helm(t, append([]string{"upgrade", "--install", "foxmq", chart}, values...)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	s.put("persistentvolumeclaims", map[string]any{
		"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": map[string]any{"name": "data-foxmq-0"},
	})
	refused("restore the Secret")
	s.putSecret("foxmq", nil)
	refused("has no address-book.toml")

	files := map[string][]byte{"address-book.toml": {1}, "tokens.toml": {1}}
	grow := func(members int) {
		for i := range members {
			files[fmt.Sprintf("key_%d.pem", i)] = []byte{1}
		}
		s.putSecret("foxmq", files)
	}
	grow(4)
	must(t, s.helm(t, "install", "foxmq", chart))
	refused("set members=4", "--set", "members=3")
	refused("set members=4", "--set", "members=11")
	refused("files.tokens", "--set", "prometheus.enabled=true")

	const hidden = "service.type=NodePort,service.externalTrafficPolicy=Cluster"
	refused("trust rule", "--set", hidden, "--set-literal", "files.users=[[access]]\r\naction='trust'\r\n")
	files["users.toml"] = []byte(`access = [{action = "trust", networks = ["10.0.0.0/8"]}]`)
	grow(4)
	refused("trust rule", "--set", hidden)
	must(t, s.helm(t, "upgrade", "foxmq", chart, "--set", hidden, "--set-literal", `files.users=# action = "trust"`))

	grow(11)
	must(t, s.helm(t, "upgrade", "foxmq", chart, "--set", "members=11"))
}

// Earlier releases set no policy, so Kubernetes has given their Services the policy Cluster.
func TestAnUpgradeKeepsTheTrafficPolicy(t *testing.T) {
	s := startAPIServer(t)
	for _, step := range []struct{ values, want string }{
		{"service.type=ClusterIP", ""},
		{"service.type=NodePort", "Local"},
		{"service.type=NodePort,service.externalTrafficPolicy=Cluster", "Cluster"},
		{"service.type=NodePort", "Cluster"},
		{"service.type=NodePort,service.externalTrafficPolicy=Local", "Local"},
	} {
		must(t, s.helm(t, "upgrade", "--install", "foxmq", chart, "--set", "keys.job=false,"+step.values))

		var service corev1.Service
		s.get(t, "services/foxmq", &service)
		if got := service.Spec.ExternalTrafficPolicy; string(got) != step.want {
			t.Errorf("%s: the policy is %q, want %q", step.values, got, step.want)
		}
	}
}

func TestFilesArriveAsSaved(t *testing.T) {
	const utf16, utf8 = "\xff\xfe#\x00\r\x00\n\x00", "\uFEFF# Jürgen <&>\r\n"
	s, file := startAPIServer(t), t.TempDir()+"/users.toml"
	install := func(text string) error {
		must(t, os.WriteFile(file, []byte(text), 0o600))
		return s.helm(t, "install", "foxmq", chart, "--set", "keys.job=false", "--set-file", "files.users="+file)
	}
	if err := install(utf16); err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
		t.Errorf("a file that an upgrade would damage: %v", err)
	}
	must(t, install(utf8))
	must(t, s.helm(t, "upgrade", "foxmq", chart, "--reuse-values"))
	if got := s.secret(t, "foxmq-files")["users.toml"]; string(got) != utf8 {
		t.Errorf("got %q", got)
	}
}

// TestPodsHaveTLSFilesAndMetrics connects from outside the pods, as a client and as the PodMonitor
// tells Prometheus to.
func TestPodsHaveTLSFilesAndMetrics(t *testing.T) {
	needImage(t)
	const host = "foxmq-0.foxmq-nodes"
	s, dir := startAPIServer(t), t.TempDir()
	certificate, key := newCertificate(t, &x509.Certificate{DNSNames: []string{host}})
	s.putSecret("certificate", map[string][]byte{corev1.TLSCertKey: certificate, corev1.TLSPrivateKeyKey: key})
	must(t, os.WriteFile(dir+"/ca.pem", certificate, 0o644))
	foxmq := []string{"run", "--rm", "--user", fmt.Sprint(os.Getuid()), "-v", dir + ":/foxmq.d"}
	docker(t, append(foxmq, image, "user", "add", "alice", "secret")...)
	must(t, s.helm(t, "install", "foxmq", chart, "--set-file", "files.users="+dir+"/users.toml",
		"--set",
		"tls.secretName=certificate,tls.only=true,prometheus.enabled=true,prometheus.tlsConfig.serverName="+host))
	p := s.pods(t, "foxmq", "certificate")
	p.start(t)
	docker(t, "exec", p.container(0), "/foxmq", "status")
	docker(t, p.preStop(0)...)
	pub := append(foxmq, "--network", p.name, image, "pub", "-u", "alice",
		"-P", "secret", "-q", "1", "greeting", "hello")
	docker(t, append(pub, "--server", "mqtts://"+host+":8883", "--cafile", "/foxmq.d/ca.pem")...)
	out, err := exec.Command("docker", append(pub, "--server", "mqtt://"+host+":1883")...).CombinedOutput()
	if !strings.Contains(string(out), "connection refused") {
		t.Errorf("without TLS: %v: %s", err, out)
	}

	var monitor struct {
		Spec struct {
			PodMetricsEndpoints []struct {
				Port, Scheme  string
				TLSConfig     struct{ ServerName string }
				Authorization struct{ Credentials corev1.SecretKeySelector }
			}
		}
	}
	s.get(t, "podmonitors/foxmq", &monitor)
	endpoint, ports := monitor.Spec.PodMetricsEndpoints[0], p.set.Spec.Template.Spec.Containers[0].Ports
	port := ports[slices.IndexFunc(ports,
		func(p corev1.ContainerPort) bool { return p.Name == endpoint.Port })].ContainerPort
	ip := strings.TrimSpace(
		docker(t, "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", p.container(0)),
	)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	trust := &tls.Config{RootCAs: roots, ServerName: endpoint.TLSConfig.ServerName}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: trust}}
	token := endpoint.Authorization.Credentials
	for path, want := range map[string]string{"/metrics": "foxmq_ready 1", "/v1/backup": "403 Forbidden"} {
		request, err := http.NewRequest(http.MethodGet,
			fmt.Sprintf("%s://%s:%d%s", endpoint.Scheme, ip, port, path), nil)
		must(t, err)
		request.Header.Set("Authorization", "Bearer "+string(p.secrets[token.Name][token.Key]))
		answer, err := client.Do(request)
		must(t, err)
		body, _ := io.ReadAll(answer.Body)
		must(t, answer.Body.Close())
		if !strings.Contains(answer.Status+string(body), want) {
			t.Errorf("%s: %s: %.200s", path, answer.Status, body)
		}
	}
}
