package admin

import (
	"context"
	"net/http"
	"reflect"
	"strconv"
	"time"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// The methods of Bans return these errors.
var (
	ErrBadBan      = badRequest("refused")
	ErrNotBanned   = notFound("there is no such ban")
	ErrTooManyBans = conflict("too many bans")
)

// Bans is the cluster's list of bans. Its methods must be safe for concurrent use.
type Bans interface {
	// List returns the bans in force.
	List() []Ban
	// Add creates a ban, and returns it once it is in force on this node.
	Add(ctx context.Context, r BanRequest) (Ban, error)
	// Remove lifts a ban, and returns once this node has applied the change.
	Remove(ctx context.Context, kind, value string) error
}

// Ban is a ban in the JSON API.
type Ban struct {
	Kind   string    `json:"kind" jsonschema:"client, user or address"`
	Value  string    `json:"value" jsonschema:"the client id, user name or IP address prefix"`
	Until  time.Time `json:"until,omitzero" jsonschema:"when the ban ends; absent if it lasts until it is lifted"`
	Reason string    `json:"reason,omitzero" jsonschema:"the operator's note"`
	Node   int       `json:"node" jsonschema:"the node through which the ban was made"`

	Warning string `json:"warning,omitzero" jsonschema:"only when the ban is made: why it is unlikely to keep anybody out"`
}

// BanList is the answer to GET /v1/bans.
type BanList struct {
	Bans []Ban `json:"bans"`
}

// BanRequest is the body of POST /v1/bans.
type BanRequest struct {
	Kind    string `json:"kind" jsonschema:"client, user or address"`
	Value   string `json:"value" jsonschema:"the client id, the user name, or an IP address or prefix"`
	Seconds uint32 `json:"seconds,omitzero" jsonschema:"how long the ban lasts; 0: until it is lifted"`
	Reason  string `json:"reason,omitzero" jsonschema:"a note that is shown in the list of bans"`
}

type banPath struct {
	Kind  string `path:"kind" jsonschema:"client, user or address"`
	Value string `path:"value" jsonschema:"the banned client id, user name, or IP address or prefix"`
}

func (s *Server) banRoutes() []route {
	list := raw("GET /v1/bans", tokens.Viewer, "List the bans; the header Foxmq-Index has this node's stream index",
		jsonMedia, s.listBans)
	list.out = reflect.TypeFor[BanList]()
	return routesIf(s.cfg.Bans != nil, firstRelease(
		list,
		operation("POST /v1/bans", tokens.Administrator, "Ban a client, a user or an address", ordered(s.addBan)),
		operation("DELETE /v1/bans/{kind}/{value...}", tokens.Administrator, "Lift a ban", ordered(s.removeBan)),
	)...)
}

// listBans sends the node's stream index in a header and not in the body, so that scripts can
// compare bodies between nodes and over time.
func (s *Server) listBans(w http.ResponseWriter, _ *http.Request, _ *none) error {
	w.Header().Set("Foxmq-Index", strconv.FormatUint(s.cfg.Node.Index(), 10))
	return writeJSON(w, http.StatusOK, BanList{s.cfg.Bans.List()})
}

func (s *Server) addBan(ctx context.Context, in *struct{ Body BanRequest }) (Ban, error) {
	value := in.Body.Value
	if in.Body.Kind == "user" {
		value = logging.HideRandom(value)
	}
	addLogField(ctx, "ban", in.Body.Kind+" "+value)

	ban, err := s.cfg.Bans.Add(ctx, in.Body)
	if ban.Warning != "" {
		addLogField(ctx, "warning", ban.Warning)
	}
	return ban, err
}

func (s *Server) removeBan(ctx context.Context, in *banPath) (none, error) {
	return none{}, s.cfg.Bans.Remove(ctx, in.Kind, in.Value)
}
