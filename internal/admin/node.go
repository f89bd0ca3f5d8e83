package admin

import (
	"context"
	"fmt"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/config"
)

// Settings has the limits that can be changed while the node runs. Its methods must be safe for
// concurrent use.
type Settings interface {
	// List returns the settings, keyed by name.
	List() map[string]config.Live
	// Change applies all the values, or none if any is wrong.
	Change(values map[string]string) error
}

// SettingList is the answer to GET and PATCH /v1/settings.
type SettingList struct {
	Settings        map[string]config.Live `json:"settings" jsonschema:"keyed by the setting's name in foxmq.toml"`
	OutlivesRestart bool                   `json:"outlives_restart" jsonschema:"a restart would keep all these values; to keep a change, make it in foxmq.toml too"`
}

func (s *Server) settingRoutes() []route {
	return routesIf(s.cfg.Settings != nil,
		operation("GET /v1/settings", tokens.Viewer,
			"The limits of this node that can be changed while it runs", s.listSettings),
		operation("PATCH /v1/settings", tokens.Administrator,
			"Change limits of this node; names and values are as in foxmq.toml", s.changeSettings),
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
	addLogField(ctx, "settings", values) // log only accepted values: a refused one may be a secret
	return s.listSettings(ctx, nil)
}
