package web

import (
	"math"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

func overview(v *visit) (any, error) {
	var (
		c     *cluster
		past  inspect.History
		wrong inspect.Problems
		all   errgroup.Group // each waits for a node that hangs
	)
	all.Go(func() (err error) { c, err = askCluster(v); return err })
	all.Go(func() (err error) { past, err = get[inspect.History](v, "/v1/history"); return err })
	all.Go(func() (err error) { wrong, err = get[inspect.Problems](v, "/v1/problems"); return err })
	if err := all.Wait(); err != nil {
		return nil, err
	}

	in, out, dropped := series{name: "In"}, series{name: "Out", colour: 1}, series{name: "Dropped", colour: 4}
	clients, median, tail := series{colour: 2}, series{name: "Median", colour: 3}, series{name: "99th percentile", colour: 4}
	for _, p := range past.Data {
		if p.OrderP99 == 0 { // nothing was ordered
			p.OrderP50, p.OrderP99 = math.NaN(), math.NaN()
		}
		in.add(p.Received)
		out.add(p.Sent)
		dropped.add(p.Dropped)
		clients.add(float64(p.Connections))
		median.add(p.OrderP50)
		tail.add(p.OrderP99)
	}
	rates := []series{in, out}
	if dropped.most > 0 {
		rates = append(rates, dropped)
	}
	problems, notes := splitProblems(wrong.Data)
	return map[string]any{
		"Cluster": c, "Verdict": c.verdict(problems), "Problems": problems, "Notes": notes,
		"Tiles": []chart{
			newChart("Clients", count, clients),
			newChart("Messages in / s", compact, in),
			newChart("Messages out / s", compact, out),
			newChart("Time to order", millis, median),
		},
		"Charts": []chart{
			newChart("Messages a second", compact, rates...),
			newChart("Time to order, slowest node", millis, median, tail),
		},
	}, nil
}
