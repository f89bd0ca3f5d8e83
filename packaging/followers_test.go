package packaging

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/labels"
)

func TestFollowersServeClientsButAreNoMembers(t *testing.T) {
	var m manifests
	var followers appsv1.Deployment
	objects := m.objects("foxmq")
	objects["apps/v1 Deployment foxmq-followers"] = &followers
	decode(t, helm(t, "template", "foxmq", chart, "--set", "keys.job=false,followers=external"), objects)

	if followers.Spec.Replicas != nil {
		t.Error("an upgrade would undo the work of an autoscaler")
	}
	for name, c := range map[string]struct {
		selector         labels.Set
		member, follower bool
	}{
		"the clients' service": {m.clients.Spec.Selector, true, true},
		"the budget":           {m.budget.Spec.Selector.MatchLabels, true, false},
		"the set":              {m.set.Spec.Selector.MatchLabels, true, false},
		"the deployment":       {followers.Spec.Selector.MatchLabels, false, true},
	} {
		member := c.selector.AsSelector().Matches(labels.Set(m.set.Spec.Template.Labels))
		follower := c.selector.AsSelector().Matches(labels.Set(followers.Spec.Template.Labels))
		if member != c.member || follower != c.follower {
			t.Errorf("%s selects members: %t, followers: %t", name, member, follower)
		}
	}

	for _, v := range followers.Spec.Template.Spec.Volumes {
		if v.Secret != nil && v.Secret.SecretName == "foxmq" && len(v.Secret.Items) == 0 {
			t.Errorf("the volume %s gives followers the members' keys", v.Name)
		}
	}
}

func TestFollowersLackTheMembersToken(t *testing.T) {
	for values, key := range map[string]string{
		"members=4": "follower-token",
		"prometheus.secretName=ours,prometheus.followerTokenKey=edge": `"edge"`,
	} {
		text := string(helm(t, "template", "foxmq", chart, "--set", "followers=1,prometheus.enabled=true,"+values))
		if strings.Count(text, "key: admin-token}") != 1 || strings.Count(text, "key: "+key+"}") != 1 {
			t.Errorf("%s: members and followers do not have a token each", values)
		}
	}
}

// Like Argo CD, helm template cannot see the operator's Secret.
func TestFollowersMakeATokenIfTheOperatorsSecretHasNone(t *testing.T) {
	var followers appsv1.Deployment
	text := helm(t, "template", "foxmq", chart, "--show-only", "templates/followers.yaml",
		"--set", "followers=1,prometheus.enabled=true,prometheus.secretName=ours")
	decode(t, text, map[string]any{"apps/v1 Deployment foxmq-followers": &followers})
	pod := followers.Spec.Template.Spec

	var file string
	for _, e := range pod.Containers[0].Env {
		if e.ValueFrom != nil && e.ValueFrom.SecretKeyRef != nil {
			t.Errorf("%s comes from the Secret %s", e.Name, e.ValueFrom.SecretKeyRef.Name)
		}
		if e.Name == "FOXMQ_ADMIN_TOKEN_FILE" {
			file = e.Value
		}
	}
	if len(pod.InitContainers) != 1 || strings.Join(pod.InitContainers[0].Args, " ") != "token generate "+file {
		t.Errorf("nothing writes the token file %q", file)
	}
}

func TestFollowersAreOff(t *testing.T) {
	for _, values := range []string{"members=4", "followers=null", "followers=2,maintenance=true"} {
		if strings.Contains(string(helm(t, "template", "foxmq", chart, "--set", values)), "kind: Deployment") {
			t.Errorf("%s runs followers", values)
		}
	}
}

// TestPodsJoinAsFollowers follows docs/reference/containers.md.
func TestPodsJoinAsFollowers(t *testing.T) {
	needImage(t)
	s := startAPIServer(t)
	must(t, s.helm(t, "install", "foxmq", chart, "--set", "members=1,followers=2",
		"--set-literal", "files.foxmq=allow-anonymous-login = true"))
	members := s.pods(t, "foxmq")
	members.start(t)

	token := members.foxmq(t, 0, nil, "invite --for 0 --token-only")
	members.secrets["foxmq-join"] = map[string][]byte{"token": token}
	followers := s.followersOf(t, members)
	followers.start(t)

	followers.foxmq(t, 0, nil, "pub -q 1 -r greeting hello")
	if got := followers.foxmq(t, 1, nil, "sub -C 1 -W 60 greeting"); string(got) != "hello\n" {
		t.Errorf("the other follower has %q", got)
	}
}

// followersOf returns the pods of the release's Deployment, on the members' network.
func (s *apiServer) followersOf(t *testing.T, members *pods) *pods {
	t.Helper()
	var d appsv1.Deployment
	if !s.get(t, "deployments/"+members.set.Name+"-followers", &d) {
		t.Fatal("there is no Deployment")
	}

	p := &pods{name: members.name, secrets: members.secrets}
	p.set.Name = d.Name
	p.set.Spec = appsv1.StatefulSetSpec{Replicas: d.Spec.Replicas, Template: d.Spec.Template, ServiceName: "unused"}
	for range p.count() {
		p.claims = append(p.claims, p.volume(t, &d.Spec.Template.Spec, "data"))
	}
	return p
}
