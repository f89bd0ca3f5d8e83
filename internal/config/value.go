package config

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

func parseBool(s string) (bool, error) {
	b, err := strconv.ParseBool(s)
	if err != nil {
		return false, errors.New("want true or false")
	}
	return b, nil
}

func parseChoice(s string, choices []string) (string, error) {
	if !slices.Contains(choices, s) {
		return "", fmt.Errorf("want one of %s", strings.Join(choices, ", "))
	}
	return s, nil
}

func parseNumber(s string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil && strings.Contains(s, ".") {
		return 0, fmt.Errorf("want a whole number from %d to %d", least, most)
	}
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("want a number from %d to %d", least, most)
	}
	return n, nil
}

const day = 24 * time.Hour

// ParseTime reads a duration, plain (seconds) or with units: 90, 90s, 1m30s, 7d. It also checks
// its bounds.
func ParseTime(s string, least, most time.Duration) (time.Duration, error) {
	ns, err := parseDuration(s)
	d := time.Duration(ns)
	if err != nil || d < least || d > most {
		return 0, fmt.Errorf("want a time from %s to %s, such as 90, 90s or 7d",
			formatDuration(least), formatDuration(most))
	}
	return d, nil
}

func parseDuration(s string) (int64, error) {
	if days, ok := strings.CutSuffix(s, "d"); ok {
		n, err := strconv.ParseUint(strings.TrimSpace(days), 10, 16)
		return int64(n) * int64(day), err
	}
	if s != "" && s[len(s)-1] >= '0' && s[len(s)-1] <= '9' {
		s += "s"
	}
	d, err := time.ParseDuration(strings.ReplaceAll(s, " ", ""))
	return int64(d), err
}

func formatDuration(d time.Duration) string {
	if d >= day && d%day == 0 {
		return strconv.Itoa(int(d/day)) + "d"
	}
	return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) + "s"
}

// SplitList splits a text at its commas, and drops blanks and empty parts.
func SplitList(s string) []string {
	var all []string
	for part := range strings.SplitSeq(s, ",") {
		part = strings.TrimSpace(part)
		if part != "" {
			all = append(all, part)
		}
	}
	return all
}

// formatValue returns a value as text. It joins the elements of a list with commas.
func formatValue(v reflect.Value) string {
	if v.Kind() != reflect.Slice {
		return fmt.Sprint(v)
	}
	parts := make([]string, v.Len())
	for i := range parts {
		parts[i] = fmt.Sprint(v.Index(i))
	}
	return strings.Join(parts, ",")
}
