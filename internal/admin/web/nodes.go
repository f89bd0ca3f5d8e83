package web

import (
	"fmt"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/drain"
)

func nodes(v *visit) (any, error) {
	c, err := askCluster(v)
	if err != nil {
		return nil, err
	}
	draining, err := v.get[admin.Drain]("/v1/drain")
	if err != nil {
		return nil, err
	}

	var last drain.Rebalance
	if !v.OnFollower {
		last, err = v.get[drain.Rebalance]("/v1/rebalance")
	}
	return map[string]any{"Cluster": c, "Drain": draining, "Rebalance": last}, err
}

func startDrain(v *visit) (next, outcome string, err error) {
	form := v.r.PostForm
	target := link("/v1/drain", "rate", form.Get("rate"), "wait", form.Get("wait"))
	return "/nodes", "Started the drain.", v.call(http.MethodPost, target, nil, nil)
}

func startRebalance(v *visit) (next, outcome string, err error) {
	form := v.r.PostForm
	target := link("/v1/rebalance", "rate", form.Get("rate"), "all", form.Has("all"), "dry_run", form.Has("dry_run"))
	var plan drain.Rebalance
	err = v.call(http.MethodPost, target, nil, &plan)

	verb := "Moving"
	if form.Has("dry_run") {
		verb = "Would move"
	}
	outcome = fmt.Sprintf("%s %d of this node’s clients. It has %d, the mean is %d, and %d must stay.",
		verb, plan.Planned, plan.Clients, plan.Mean, plan.Spared)
	return "/nodes", outcome, err
}
