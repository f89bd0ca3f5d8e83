package web

import (
	"net/http"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

func erasePayload(v *visit) (next, outcome string, err error) {
	place := v.r.PostForm.Get("place")
	path := "/v1/stream/" + segment(place)
	if err := v.call(http.MethodDelete, path, nil, nil); err != nil {
		return "", "", err
	}

	outcome = "Erased the payload at " + short(place) + "."
	left, err := v.get[inspect.CopyList](path + "/copies")
	if err != nil {
		outcome += " " + sentence("cannot tell whether copies remain: "+err.Error())
	}
	for _, warning := range left.Warnings() {
		outcome += " Warning: " + long(warning) + "."
	}
	return "/history", outcome, nil
}
