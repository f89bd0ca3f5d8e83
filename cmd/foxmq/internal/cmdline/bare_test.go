package cmdline

import (
	"strings"
	"testing"
)

func TestABareFlagGetsItsValue(t *testing.T) {
	root := NewGroup("foxmq", "")
	cmd := NewCommand("deploy", "")
	cmd.Flags().String("overwrite", "", "")
	cmd.Flags().String("user", "", "")
	AllowBare(cmd, "overwrite", "*")
	root.AddCommand(cmd, NewCommand("other", ""))

	for typed, want := range map[string]string{
		"deploy site --overwrite":          "deploy site --overwrite=*",
		"deploy --overwrite --user u site": "deploy --overwrite=* --user u site",
		"deploy --overwrite a site":        "deploy --overwrite a site",
		"deploy site --user":               "deploy site --user",
		"deploy -- --overwrite":            "deploy -- --overwrite",
		"other --overwrite":                "other --overwrite",
	} {
		if got := strings.Join(FillBare(root, strings.Fields(typed)), " "); got != want {
			t.Errorf("%s becomes %s", typed, got)
		}
	}
}
