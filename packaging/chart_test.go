package packaging

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"
)

var update = flag.Bool("update", false, "write the release's number, and kubernetes.yaml from the chart")

const chart = "./helm"

// helmProgram builds Helm, which takes minutes, unless Go's cache has it.
// Unlike go tool, go build follows GOFLAGS, and so shares compiled packages with the other tests.
var helmProgram = sync.OnceValues(func() (string, error) {
	program, err := filepath.Abs("../bin/tools/helm")
	if err != nil {
		return "", err
	}

	build := exec.Command("go", "build", "-C", "../tools/helm", "-buildvcs=false", "-o", program, "tool")
	build.Stderr = os.Stderr
	return program, build.Run()
})

// helmCommand gives Helm none of the user's environment, so that it knows no real cluster.
func helmCommand(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	program, err := helmProgram()
	must(t, err)
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env, cmd.Stderr = []string{"HOME=" + t.TempDir()}, &strings.Builder{}
	return cmd
}

func helm(t *testing.T, args ...string) []byte {
	t.Helper()
	cmd := helmCommand(t, args...)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("helm %v: %v\n%s%s", args, err, out, cmd.Stderr)
	}
	return out
}

// everything has a value for each setting of the chart.
const everything = "testdata/everything.yaml"

func TestHelmFindsNoFault(t *testing.T) {
	helm(t, "lint", "--strict", chart)
	helm(t, "lint", "--strict", chart, "-f", everything)
}

// This test comes before the manifest's, so that -update renders the chart with its new version.
func TestTheVersionIsCurrent(t *testing.T) {
	for file, before := range map[string]string{
		chart + "/Chart.yaml":   "version: |appVersion: ",
		"../Dockerfile":         "ARG VERSION=",
		"../docker-compose.yml": " +image: foxmq:",
	} {
		old := readText(t, file)
		text := regexp.MustCompile(`(?m)^(`+before+`).*`).ReplaceAllString(old, "${1}"+releaseNumber(t))

		if *update {
			must(t, os.WriteFile(file, []byte(text), 0o644))
		} else if text != old {
			t.Errorf("%s lacks the release's number: make manifest", file)
		}
	}
}

func TestTheManifestIsCurrent(t *testing.T) {
	const mark = "# Generated from the chart in helm/ by `make manifest`. Edit the chart, or the text above.\n"
	old, err := os.ReadFile("kubernetes.yaml")
	must(t, err)
	head, _, _ := strings.Cut(string(old), mark)
	rendered := helm(t, "template", "foxmq", chart, "--set", "keys.job=false")
	text := head + mark + regexp.MustCompile(`(?m)^(# Source: .*)?\n`).ReplaceAllString(string(rendered), "")
	if *update {
		must(t, os.WriteFile("kubernetes.yaml", []byte(text), 0o644))
	} else if text != string(old) {
		t.Error("kubernetes.yaml is not what the chart gives: make manifest")
	}
}

func TestValuesReachTheObjects(t *testing.T) {
	var (
		m         manifests
		followers appsv1.Deployment
		job       batchv1.Job
		role      rbacv1.Role
		binding   rbacv1.RoleBinding
		monitor   map[string]any
		rules     map[string]any
	)
	objects := m.objects("no") // which YAML takes for false, unless it is quoted
	objects["batch/v1 Job no-keys"], objects["v1 ServiceAccount no-keys"] = &job, new(any)
	objects["rbac.authorization.k8s.io/v1 Role no-keys"] = &role
	objects["rbac.authorization.k8s.io/v1 RoleBinding no-keys"] = &binding
	objects["monitoring.coreos.com/v1 PodMonitor no"], objects["monitoring.coreos.com/v1 PrometheusRule no"] = &monitor,
		&rules
	objects["apps/v1 Deployment no-followers"] = &followers
	objects["v1 Secret no-files"] = new(any)
	decode(t, helm(t, "template", "no", chart, "-n", "brokers", "-f", everything), objects)

	var alerts map[string]any
	text, err := os.ReadFile("monitoring/alerts.yml")
	must(t, err)
	must(t, yaml.Unmarshal(text, &alerts))
	if !reflect.DeepEqual(rules["spec"], alerts) {
		t.Error("the PrometheusRule differs from alerts.yml")
	}
	pod, jobPod, claim := m.set.Spec.Template.Spec, job.Spec.Template.Spec, m.set.Spec.VolumeClaimTemplates[0].Spec
	node := pod.Containers[0]
	security := "{runAsUser: 1000680000, runAsGroup: 0, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}"
	for _, c := range []struct {
		got  any
		want string
	}{
		{m.set.Spec.Replicas, "7"},
		{followers.Spec.Replicas, "20"},
		{followers.Spec.Template.Spec.SecurityContext, security},
		{monitor["spec"].(map[string]any)["selector"], `{matchLabels: {foxmq/cluster: "no"}}`},
		{jobPod.Containers[0].Args[10:], "[no-6.no-nodes:19793]"},
		{claim, "{accessModes: [ReadWriteOnce], storageClassName: fast, resources: {requests: {storage: 1Ti}}}"},
		{[]string{node.Image, jobPod.Containers[0].Image}, "[our/foxmq:1, our/foxmq:1]"},
		{pod.SecurityContext, security},
		{jobPod.SecurityContext, security},
		{m.clients.Spec.LoadBalancerSourceRanges, "[192.0.2.0/24]"},
		{[]any{pod.ImagePullSecrets, jobPod.ImagePullSecrets}, "[[{name: registry}], [{name: registry}]]"},
		{
			[]any{pod.NodeSelector, pod.Tolerations, node.Resources},
			"[{disk: ssd}, [{operator: Exists}], {limits: {memory: 1Gi}}]",
		},
		{[]any{m.clients.Spec.Type, m.clients.Annotations}, "[LoadBalancer, {pool: public}]"},
		{m.clients.Spec.Ports, "[{name: mqtts, port: 8883, targetPort: 0}]"},
		{pod.Volumes[1].Secret, "{secretName: logins, optional: false, defaultMode: 0440}"},
		{pod.Volumes[2].Secret, "{secretName: roots, optional: false}"},
		{pod.Volumes[4], "{name: backups, persistentVolumeClaim: {claimName: saved}}"},
		{node.VolumeMounts[6], "{name: backups, mountPath: /backups}"},
		{node.Env[4:7], `[{name: FOXMQ_BACKUP_DIR, value: /backups}, {name: FOXMQ_BACKUP_EVERY, value: 12h},
			{name: FOXMQ_BACKUP_KEEP, value: "100000"}]`},
		{strings.Contains(followers.String(), "backups"), "false"},
		{job.Spec.Template.Labels, "null"}, // or the services would select the job's pod
		{role.Rules, `[{apiGroups: [""], resources: [secrets], verbs: [create]}]`},
		{[]any{binding.RoleRef.Name, jobPod.ServiceAccountName}, "[no-keys, no-keys]"},
		{binding.Subjects, "[{kind: ServiceAccount, name: no-keys, namespace: brokers}]"},
		{monitor["metadata"], `{name: "no", labels: {app.kubernetes.io/name: "no", release: monitoring}}`},
	} {
		var got, want any
		text, err := yaml.Marshal(c.got)
		must(t, err)
		must(t, yaml.Unmarshal(text, &got))
		must(t, yaml.Unmarshal([]byte(c.want), &want))
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %s", got, c.want)
		}
	}
}

func TestTheServiceKeepsClientsAddresses(t *testing.T) {
	for values, want := range map[string]string{
		"service.type=ClusterIP":    "",
		"service.type=NodePort":     "Local",
		"service.type=LoadBalancer": "Local",
		"service.type=LoadBalancer,service.externalTrafficPolicy=Cluster": "Cluster",

		// The values of an earlier release, which --reuse-values passes on.
		"service.type=NodePort,service.externalTrafficPolicy=null,podSecurityContext=null,maintenance=null": "Local",
	} {
		var m manifests
		decode(t, helm(t, "template", "foxmq", chart, "--set", "keys.job=false,"+values), m.objects("foxmq"))
		if got := m.clients.Spec.ExternalTrafficPolicy; string(got) != want {
			t.Errorf("%s: the policy is %q, want %q", values, got, want)
		}
	}
}

// Argo CD takes any difference between two renderings for a change.
func TestRenderingRepeatsWithOwnTokens(t *testing.T) {
	args := []string{"template", "foxmq", chart, "-f", everything, "--set", "prometheus.secretName=ours"}
	first := string(helm(t, args...))
	if first != string(helm(t, args...)) {
		t.Error("two renderings differ")
	}

	for _, token := range []string{"admin-token", "prometheus-token"} {
		if !strings.Contains(first, `{name: "ours", key: `+token+"}") {
			t.Errorf("%s does not come from the named Secret", token)
		}
	}
}

func TestBadValuesAreRefused(t *testing.T) {
	for args, want := range map[string]string{
		"foxmq --set members=0":                                               "/members",
		"foxmq --set members=257":                                             "/members",
		"foxmq --set followers=501":                                           "/followers",
		"foxmq --set followers=true":                                          "/followers",
		"foxmq --set replicas=7":                                              "replicas",
		"foxmq --set storage.size=10GB":                                       "/storage/size",
		"foxmq --set files.user=alice":                                        "user",
		"foxmq --set tls.only=true":                                           "set tls.secretName",
		"foxmq --set prometheus.tlsConfig.serverName=a":                       "set tls.secretName",
		"foxmq --set prometheus.enabled=true --set files.tokens=[prometheus]": "rename or remove",
		"foxmq --set service.externalTrafficPolicy=local":                     "/service/externalTrafficPolicy",
		"foxmq --set service.loadBalancerSourceRanges={192.0.2.0/24}":         "service.type=LoadBalancer",
		"foxmq --set podSecurityContext.runAsUser=0":                          "runAsNonRoot=false",
		"foxmq --set podSecurityContext.runAsUser=alice":                      "/podSecurityContext/runAsUser",
		"foxmq --set backups.every=12h":                                       "set backups.claimName",
		"foxmq --set backups.claimName=a,backups.every=daily":                 "/backups/every",
		"foxmq --set backups.claimName=a,backups.every=367d":                  "at most 366d",
		"foxmq --set backups.claimName=a,backups.keep=0":                      "/backups/keep",
		"foxmq --set backups.claimName=data-foxmq-0":                          "another claim",
		"fox.mq": "host name",
	} {
		cmd := helmCommand(t, slices.Insert(strings.Fields("template "+args), 2, chart)...)
		if err := cmd.Run(); err == nil || !strings.Contains(cmd.Stderr.(*strings.Builder).String(), want) {
			t.Errorf("%s: %v: %s\nwant %q", args, err, cmd.Stderr, want)
		}
	}
}
