package nodeconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq"
)

func TestTheOriginalsVariableReplacesNoKeyThatWorks(t *testing.T) {
	dir := t.TempDir()
	if _, err := foxmq.LocalCluster(dir, 2); err != nil {
		t.Fatal(err)
	}
	moved := filepath.Join(t.TempDir(), "key.pem")
	if err := os.Rename(filepath.Join(dir, "key_1.pem"), moved); err != nil {
		t.Fatal(err)
	}
	t.Setenv(originalKeyFile, moved)

	var o foxmq.Options
	if err := Complete(&o, Bind(&o), []string{dir}); err != nil || o.SecretKeyFile != "" {
		t.Fatalf("the key is in %q: %v", o.SecretKeyFile, err)
	}
	warnings := fmt.Sprint(IgnoredOriginals(&o, new(pflag.FlagSet)))
	if !strings.Contains(warnings, "ignores SECRET_KEY_FILE") {
		t.Errorf("the warnings are %s", warnings)
	}
}
