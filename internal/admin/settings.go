package admin

import (
	"context"
	"fmt"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/config"
)

// Settings has the limits that can be changed while the node runs. Its methods must be safe for concurrent use.
type Settings interface {
	// List returns them by name.
	List() map[string]config.Live
	// Change changes some, or none if any value is wrong.
	Change(values map[string]string) error
}

// SettingList is the answer to GET and PATCH /v1/settings.
type SettingList struct {
	Settings        map[string]config.Live `json:"settings" jsonschema:"by the name that foxmq.toml has"`
	OutlivesRestart bool                   `json:"outlives_restart" jsonschema:"all of them do; to keep a change, make it in foxmq.toml too"`
}

func (s *Server) settingRoutes() []route {
	return when(s.cfg.Settings != nil,
		operation("GET /v1/settings", tokens.Viewer, "The limits of this node that can be changed while it runs", s.listSettings),
		operation("PATCH /v1/settings", tokens.Administrator, "Change such limits: the body has names and values as foxmq.toml does", s.changeSettings),
	)
}

func (s *Server) listSettings(context.Context, *none) (SettingList, error) {
	list := SettingList{Settings: s.cfg.Settings.List(), OutlivesRestart: true}
	for _, setting := range list.Settings {
		list.OutlivesRestart = list.OutlivesRestart && setting.OutlivesRestart
	}
	return list, nil
}

func (s *Server) changeSettings(ctx context.Context, in *struct{ Body map[string]any }) (SettingList, error) {
	values := map[string]string{}
	for name, value := range in.Body {
		values[name] = fmt.Sprint(value)
	}
	if err := s.cfg.Settings.Change(values); err != nil {
		return SettingList{}, badRequest("%v", err)
	}
	note(ctx, "settings", values) // only now: what was refused may be a secret
	return s.listSettings(ctx, nil)
}
