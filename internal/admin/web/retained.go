package web

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// The tree of topics shows at most treeLevels topic levels. For a prefix of more than longTopic
// bytes it shows only one level, since every link repeats the prefix.
const (
	treeLevels = 8
	longTopic  = 1024
)

// level holds the branches below a prefix. A prefix is a topic followed by a slash, or "" for the
// root. The slash is needed because a topic's first level may be empty.
type level struct {
	inspect.Scroll[inspect.Branch]
	Prefix string
	Open   *level // the expanded branch; nil if this is the selected level
}

// above returns the parent of a prefix.
func above(prefix string) string {
	return prefix[:strings.LastIndex(strings.TrimSuffix(prefix, "/"), "/")+1]
}

// tree returns the levels from the root down to a prefix.
func tree(v *visit, prefix string) (top *level, err error) {
	cursor := v.Query.Get("from")
	for range treeLevels {
		top = &level{Prefix: prefix, Open: top}
		top.Scroll, err = v.get[inspect.Scroll[inspect.Branch]]("/v1/topics", "prefix", prefix,
			"cursor", cursor, "limit", pageRows, "payload_limit", 0)
		if top.Open != nil {
			// The expanded branch may be missing from this page of the list.
			open := strings.TrimSuffix(top.Open.Prefix, "/")
			if top.Meta.HasNext &&
				!slices.ContainsFunc(top.Data, func(b inspect.Branch) bool { return b.Topic == open }) {
				top.Data = append(top.Data, inspect.Branch{Name: open[len(prefix):], Topic: open})
			}
		}
		if err != nil || prefix == "" || len(prefix) > longTopic {
			break
		}
		prefix, cursor = above(prefix), ""
	}
	return top, err
}

func retained(v *visit) (_ any, err error) {
	var shown struct {
		Tree   *level
		Own    *inspect.Message // the retained message of the selected topic itself
		Filter string
		List   inspect.Scroll[inspect.Message]
	}
	at := v.Query.Get("at")
	shown.Tree, err = tree(v, at)
	if err != nil {
		return nil, err
	}

	// Most prefixes have no message.
	shown.Own, _ = v.get[*inspect.Message]("/v1/retained/" + segment(strings.TrimSuffix(at, "/")))
	if shown.Own != nil {
		shown.Own.Truncated = shown.Own.Size > longText
	}
	shown.Filter = cmp.Or(v.Query.Get("filter"), at+"#")
	if topic.ValidFilter(at + "#") { // a topic can have more levels than a filter
		shown.List, err = v.get[inspect.Scroll[inspect.Message]]("/v1/retained",
			"filter", shown.Filter, "cursor", v.Query.Get("cursor"), "limit", pageRows, "payload_limit", shortText)
	}
	shown.List.Data = slices.DeleteFunc(shown.List.Data, func(m inspect.Message) bool { return m.Topic+"/" == at })
	if v.Query.Has("filter") {
		v.Every = noRefresh // a filter may scan all topics
	}
	return shown, err
}

func deleteRetained(v *visit) (next, outcome string, err error) {
	name := v.Query.Get("topic")
	return link("/retained", "at", above(name+"/")), "Deleted the retained message of " + short(name) + ".",
		v.call(http.MethodDelete, "/v1/retained/"+segment(name), nil, nil)
}
