// Package packaging tests what is packaged but not run by the other tests.
package packaging

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"reflect"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/yaml"
	strict "sigs.k8s.io/yaml"
)

// manifests has the objects of kubernetes.yaml.
type manifests struct {
	clients, nodes corev1.Service
	budget         policyv1.PodDisruptionBudget
	set            appsv1.StatefulSet
}

// objects says where each object of a release goes.
func (m *manifests) objects(name string) map[string]any {
	return map[string]any{
		"v1 Service " + name: &m.clients, "v1 Service " + name + "-nodes": &m.nodes,
		"policy/v1 PodDisruptionBudget " + name: &m.budget, "apps/v1 StatefulSet " + name: &m.set,
	}
}

func read(t *testing.T) *manifests {
	t.Helper()
	text, err := os.ReadFile("kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	m := &manifests{}
	decode(t, text, m.objects("foxmq"))
	return m
}

// decode decodes objects as the API server does with strict validation: unknown and repeated fields
// are errors.
func decode(t *testing.T, text []byte, objects map[string]any) {
	t.Helper()
	documents := yaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(text)))
	for {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		var head metav1.PartialObjectMetadata
		if err = errors.Join(err, strict.Unmarshal(document, &head)); err != nil {
			t.Fatal(err)
		}
		if head.Kind == "" { // only comments
			continue
		}
		name := head.APIVersion + " " + head.Kind + " " + head.Name
		if objects[name] == nil {
			t.Fatalf("%s is unknown, or there twice", name)
		}
		if err := strict.UnmarshalStrict(document, objects[name]); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		delete(objects, name)
	}
	if len(objects) > 0 {
		t.Fatalf("missing: %v", objects)
	}
}

// TestTheManifestAppliesOverEarlierOnes: the API server refuses a change of these fields in a
// StatefulSet that exists.
func TestTheManifestAppliesOverEarlierOnes(t *testing.T) {
	var released appsv1.StatefulSetSpec
	must(t, strict.UnmarshalStrict([]byte(`
serviceName: foxmq-nodes
podManagementPolicy: Parallel
selector: {matchLabels: {app.kubernetes.io/name: foxmq}}
volumeClaimTemplates:
- {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}}
`), &released))
	now := read(t).set.Spec
	released.Replicas, released.Template = now.Replicas, now.Template
	if !reflect.DeepEqual(now, released) {
		t.Errorf("got %v\nwant %v", &now, &released)
	}
}

func TestThePartsBelongTogether(t *testing.T) {
	m := read(t)
	pod := labels.Set(m.set.Spec.Template.Labels)
	for name, selector := range map[string]map[string]string{
		"the service for clients": m.clients.Spec.Selector, "the service for nodes": m.nodes.Spec.Selector,
		"the budget": m.budget.Spec.Selector.MatchLabels, "the set": m.set.Spec.Selector.MatchLabels,
	} {
		if len(selector) == 0 || !labels.SelectorFromSet(selector).Matches(pod) {
			t.Errorf("%s selects %v, and the pods are %v", name, selector, pod)
		}
	}
	if m.set.Spec.ServiceName != m.nodes.Name || m.nodes.Spec.ClusterIP != corev1.ClusterIPNone {
		t.Error("the nodes have no names")
	}
}

// TestNoNodeWaitsForAnother: a node is ready when it has joined the others, so they must start and
// find each other before.
func TestNoNodeWaitsForAnother(t *testing.T) {
	m := read(t)
	if m.set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement {
		t.Error("the pods start one after the other")
	}
	if !m.nodes.Spec.PublishNotReadyAddresses {
		t.Error("a name resolves only when its node is ready")
	}
	if live := m.set.Spec.Template.Spec.Containers[0].LivenessProbe.Exec.Command; !slices.Contains(live, "--live") {
		t.Errorf("a node that waits is restarted: %v", live)
	}
}

func TestTheBudgetLeavesASupermajority(t *testing.T) {
	budget := read(t).budget.Spec.MinAvailable
	for n := 1; n <= 100; n++ {
		// As the disruption controller does.
		stay, err := intstr.GetScaledValueFromIntOrPercent(budget, n, true)
		if may := (n - 1) / 3; err != nil || n-stay != may {
			t.Errorf("of %d nodes %d may be away, and the budget lets %d: %v", n, may, n-stay, err)
		}
	}
}
