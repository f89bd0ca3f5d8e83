package status

import (
	"regexp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// withheld stands for a topic or filter.
const withheld = "***"

// quotedTopic matches a topic or filter in a text, even if its end is cut off.
var quotedTopic = regexp.MustCompile(`\b(topic|shared subscription) "(?:[^"\\]|\\.)*`)

// Public returns the status for a request without a token. Clients put secrets into topics, and
// those cannot be recognized. So of the text that clients have sent, only names stay, unless they
// look like credentials.
func (s *Status) Public() Status {
	public := *s
	hide := func(text *string, shown string) {
		if shown != *text {
			public.Withheld = "some texts of clients are shown only to requests with a token"
		}
		*text = shown
	}

	hide(&public.Broker.LastUnsafeText, publicText(s.Broker.LastUnsafeText))
	hide(&public.Broker.LastUnreadUpload, publicText(s.Broker.LastUnreadUpload))
	hide(&public.Broker.LastBug, publicText(s.Broker.LastBug))
	hide(&public.Unordered.Mesh.LastDrop, publicText(s.Unordered.Mesh.LastDrop))

	public.Problems = slices.Clone(s.Problems)
	for i := range public.Problems {
		p := &public.Problems[i]
		hide(&p.Text, publicText(withoutLoopDetail(p)))
		hide(&p.Subject, publicText(p.Subject))
	}

	public.Losses = slices.Clone(s.Losses)
	for i := range public.Losses {
		owners := slices.Clone(s.Losses[i].Owners)
		public.Losses[i].Owners = owners
		for j := range owners {
			hide(&owners[j].Name, publicName(owners[j].Owner))
			hide(&owners[j].User, logging.HideRandom(owners[j].User))
		}
	}
	return public
}

func publicText(text string) string {
	text = quotedTopic.ReplaceAllString(text, `$1 "`+withheld)
	return logging.Redact(hideTokens(text))
}

func publicName(o loss.Owner) string {
	switch o.Kind {
	case loss.Group:
		return withheld
	case loss.Client:
		return logging.Redact(logging.HideRandom(o.Name))
	}
	return o.Name
}

// withoutLoopDetail ends the text of a loop after its cause, since the detail may quote any part of
// a packet. It returns the text of other problems unchanged.
func withoutLoopDetail(p *inspect.Problem) string {
	for _, why := range cause.All() {
		end := "(" + why.Name + "): " + why.Text
		if before, _, found := strings.Cut(p.Text, end); found && strings.HasSuffix(p.Subject, ": "+why.Name) {
			return before + end
		}
	}
	return p.Text
}
