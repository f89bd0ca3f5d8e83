package web

import (
	"net/http"

	"github.com/foxmq/foxmq/internal/admin"
)

func history(v *visit) (any, error) {
	kept, err := get[admin.Kept](v, "/v1/stream")
	if err != nil {
		return nil, err
	}
	c, err := askCluster(v)
	return map[string]any{"Keep": kept.Keep, "Ranges": paginate(v, kept.Ranges, pageRows), "Cluster": c}, err
}

func erase(v *visit) (next, outcome string, err error) {
	place := v.r.PostForm.Get("place")
	return "/history", "Erased the payload at " + short(place) + ".", v.call(http.MethodDelete, "/v1/stream/"+segment(place), nil, nil)
}
