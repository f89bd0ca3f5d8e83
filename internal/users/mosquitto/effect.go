package mosquitto

import (
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/files"
)

// maxIneffective limits the lines that are reported for one file.
const maxIneffective = 10

// Ineffective is a line of an ACL file that has no effect in FoxMQ.
type Ineffective struct {
	users.Ineffective
	Place string // FILE:LINE
}

// placedRule is a rule with its FILE:LINE.
type placedRule struct {
	users.Rule
	place string
}

// Ineffective returns the first lines without effect in the ACL file that is in force.
func (f *Files) Ineffective(s topic.Settings) []Ineffective { return f.rights.Load().ineffective(s) }

// FindIneffective returns the first lines without effect in an ACL file. It returns none for a file
// that Open would refuse.
func FindIneffective(path string, s topic.Settings) []Ineffective {
	data, _ := files.ReadText(path)
	a, _ := parseACL(path, data)
	return a.ineffective(s)
}

// Needs20 reports whether an ACL file has a pattern that allows something only in Mosquitto 2.0.
func Needs20(path string) bool {
	data, _ := files.ReadText(path)
	a, err := parseACL(path, data)
	return err == nil && a.partial() != ""
}

func (a *acl) ineffective(s topic.Settings) (found []Ineffective) {
	if a == nil {
		return nil
	}
	for _, r := range a.reserved {
		if why := users.NoEffect(s, r.Rule); why != "" && len(found) < maxIneffective {
			found = append(found, Ineffective{users.Ineffective{Filter: r.Filter, Why: why}, r.place})
		}
	}
	return found
}
