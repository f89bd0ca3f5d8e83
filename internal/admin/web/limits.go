package web

import "github.com/foxmq/foxmq/internal/admin/inspect"

func limits(v *visit) (any, error) {
	list, err := v.get[inspect.LimitList]("/v1/limits")
	return limitsView{list}, err
}

// limitsView gives the template the meters of a list of limits.
type limitsView struct{ inspect.LimitList }

// Meter returns the meter of a limit.
func (limitsView) Meter(l inspect.Limit) meter { return meter{Limit: l} }

// SizeMeter returns a meter of bytes.
func (limitsView) SizeMeter(name string, used, most int64) meter {
	return meter{Limit: inspect.Limit{Name: name, Used: used, Max: most, Bytes: true}}
}
