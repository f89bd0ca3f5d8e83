package config

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// ParseRetention reads how much of something is kept: a time, a size, or both between a comma. What is not given is 0.
func ParseRetention(s string) (age time.Duration, size int64, err error) {
	if s == "0" || s == "off" {
		return 0, 0, nil
	}
	for _, part := range list(s) {
		var ok bool
		if strings.HasSuffix(part, "B") && size == 0 {
			size, err = parseSize(part)
			ok = size >= 1<<20
		} else if strings.ContainsAny(part, "smhd") && age == 0 {
			age, err = ParseTime(part, time.Second, 36500*day)
			ok = true
		}
		if !ok || err != nil {
			return 0, 0, errors.New("want a time from 1s, a size from 1MiB, or both, with units: 24h, 10GiB or 7d,500MiB; or off")
		}
	}
	return age, size, nil
}

func parseRetention(s string) (any, error) {
	_, _, err := ParseRetention(s)
	return s, err
}

// parseFilters reads topic filters.
func parseFilters(s string) (any, error) {
	all := list(s)
	for _, part := range all {
		if !topic.ValidFilter(part) {
			return nil, fmt.Errorf("%q is not a topic filter such as camera/+/frames or private/#", part)
		}
	}
	return all, nil
}
