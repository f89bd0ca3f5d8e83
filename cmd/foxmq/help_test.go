package main

import (
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/nodeconfig"
	"github.com/foxmq/foxmq/internal/config"
)

func helpOf(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	if code := run(t.Context(), append(args, "--help"), stdio{out: &out, err: &out}); code != exit.OK {
		t.Fatalf("%v: exit code %d: %s", args, code, &out)
	}
	return out.String()
}

// sectionOf returns the heading under which the help has a text.
func sectionOf(help, text string) string {
	for section := range strings.SplitSeq(help, "\n\n") {
		if heading, rows, ok := strings.Cut(section, ":\n"); ok && strings.Contains(rows, text) {
			return heading
		}
	}
	return ""
}

func TestHelpGroupsCommands(t *testing.T) {
	help := helpOf(t)
	if strings.Contains(help, "Additional Commands") {
		t.Errorf("some commands are in no section:\n%s", help)
	}
	for name, want := range map[string]string{"run": "Run nodes", "pub": "Use the broker", "completion": "Other"} {
		if got := sectionOf(help, "  "+name+" "); got != want {
			t.Errorf("%s is under %q, want %q", name, got, want)
		}
	}
}

func TestHelpGroupsSettings(t *testing.T) {
	help := helpOf(t, "run")
	common := 0
	nodeconfig.Bind(&foxmq.Options{}).VisitAll(func(f *pflag.Flag) {
		row := "      --" + f.Name + " "
		if f.Shorthand != "" {
			row = "  -" + f.Shorthand + ", --" + f.Name + " "
		}
		switch got := sectionOf(help, row); {
		case got == "Common flags":
			common++
		case got == "" || got != config.Group(f):
			t.Errorf("--%s is under %q, and its tag has the group %q", f.Name, got, config.Group(f))
		}
	})

	if first := sectionOf(help, "      --"); common != 12 || first != "Common flags" {
		t.Errorf("the flags begin with %q, and %d are common", first, common)
	}
}

func TestHelpListsSharedFlagsLast(t *testing.T) {
	for command, last := range map[string]string{"clients": cmdline.AdminFlags, "sub": cmdline.ConnectionFlags} {
		_, rest, _ := strings.Cut(helpOf(t, command), "\nExamples:\n")
		own, _, found := strings.Cut(rest, "\n"+last+":\n")
		if !found || sectionOf(own, " --json ") != "Flags" {
			t.Errorf("%s does not have its examples, its flags and then %q:\n%s", command, last, rest)
		}
	}
}

func TestHelpFitsTheWidthAndLosesNoWord(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}

	root, _ := newRoot(stdio{})
	for commands := []*cobra.Command{root}; len(commands) > 0; commands = commands[1:] {
		cmd := commands[0]
		commands = append(commands, cmd.Commands()...)

		for _, width := range []int{60, 80, 120} {
			t.Setenv("COLUMNS", strconv.Itoa(width))
			help := helpOf(t, strings.Fields(cmd.CommandPath())[1:]...)
			for line := range strings.SplitSeq(help, "\n") {
				isExample := strings.TrimLeft(line, " \t") != line && strings.Contains(cmd.Long+cmd.Example, line)
				if utf8.RuneCountInString(line) > width && !isExample {
					t.Errorf("%s has more than %d columns: %s", cmd.CommandPath(), width, line)
				}
			}

			words := strings.Join(strings.Fields(help), " ")
			flags := strings.ReplaceAll(cmd.LocalFlags().FlagUsages(), "[=true|false]", "")
			for line := range strings.Lines(cmd.Long + "\n" + flags) {
				if !strings.Contains(words, strings.Join(strings.Fields(line), " ")) {
					t.Errorf("%s at %d columns lacks: %s", cmd.CommandPath(), width, line)
				}
			}
		}
	}
}
