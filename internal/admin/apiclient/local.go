package apiclient

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/config"
)

// LocalAddr returns the address of the admin listener of the node on this machine whose
// configuration directory is dir.
func LocalAddr(dir string) string {
	if addr := config.Lookup(os.Getenv, dir, "admin-addr"); addr != "" {
		return addr
	}
	return admin.LocalAddr(dataDirs(dir))
}

// dataDirs returns the data directories that belong to a configuration directory.
func dataDirs(dir string) (all []string) {
	if data := config.Lookup(os.Getenv, dir, "data-dir"); data != "" {
		return []string{data}
	}

	entries, _ := os.ReadDir(filepath.Join(dir, "data")) // there may be none
	for _, e := range entries {
		if _, err := strconv.ParseUint(e.Name(), 10, 8); err == nil {
			all = append(all, filepath.Join(dir, "data", e.Name()))
		}
	}
	return all
}

// ConfiguredToken returns an Access.TokenOf that gives the token in the settings file of a
// configuration directory to that directory's node, and to no other.
func ConfiguredToken(dir string) func(addr string) (string, error) {
	return func(addr string) (string, error) {
		// Variables do not count, since FOXMQ_ADMIN_ADDR may name any node.
		setting := func(name string) string { return config.Lookup(func(string) string { return "" }, dir, name) }

		// A running node notes its address, which a flag may have set.
		var own []string
		for _, data := range dataDirs(dir) {
			if noted := tokens.Addr(data); noted != "" {
				own = append(own, noted)
			}
		}
		if configured := setting("admin-addr"); configured != "" || own == nil {
			own = append(own, cmp.Or(configured, admin.LocalAddr(dataDirs(dir))))
		}

		if !slices.ContainsFunc(own, func(a string) bool { return listenerOf(a) == listenerOf(addr) }) {
			return "", nil
		}
		return config.Token(setting("admin-token"), setting("admin-token-file"))
	}
}

// listenerOf returns the host and port of an address, with one spelling for loopback.
func listenerOf(addr string) string {
	_, hostPort, _ := strings.Cut(strings.ToLower(BaseURL(addr)), "://")
	for _, loopback := range []string{"localhost:", "[::1]:"} {
		if port, ok := strings.CutPrefix(hostPort, loopback); ok {
			return "127.0.0.1:" + port
		}
	}
	return hostPort
}

// IsRunning reports whether a node with an admin listener runs with this configuration directory. It
// knows nothing of one whose data directory was given by a flag.
func IsRunning(dir string) bool { return RunningAddr(dir) != "" }

// RunningAddr returns the address of the admin listener of a node for which IsRunning holds, or "".
func RunningAddr(dir string) string {
	for _, data := range dataDirs(dir) {
		if addr := tokens.Addr(data); addr != "" {
			return addr
		}
	}
	return ""
}
