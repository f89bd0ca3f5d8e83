package setup

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

func (f *fixture) prepare(dryRun bool) *Deliveries {
	f.t.Helper()
	all, err := Prepare(f.t.Context(), f.Config, dryRun)
	f.must(err)
	return all
}

func TestPrepareKnowsWhatAHostMayHaveGotByHand(t *testing.T) {
	f := foundedSite(t)
	f.must(os.Remove(f.path(earlierFile))) // as in a site of an earlier release

	var copies []string
	for _, text := range []string{"default = 'allow'\n", "default = 'deny' # again\n"} {
		old, err := os.ReadFile(f.path("hosts/b/permissions.toml"))
		f.must(err)
		copies = append(copies, Digest(old))
		f.must(os.WriteFile(f.path("common/permissions.toml"), []byte(text), 0o600))

		for _, dryRun := range []bool{true, false} {
			b := f.prepare(dryRun).Hosts[1]
			earlier := b.Earlier["permissions.toml"][:len(copies)]
			if string(b.Files["permissions.toml"]) != text || !slices.Equal(earlier, copies) {
				t.Errorf("dry run %v: %q, earlier %q", dryRun, b.Files["permissions.toml"], b.Earlier)
			}
			if now, _ := os.ReadFile(f.path("hosts/b/permissions.toml")); (string(now) == text) == dryRun {
				t.Errorf("dry run %v: the site has %q", dryRun, now)
			}
		}
	}
}

func TestPrepareKeepsKeysApartFromFiles(t *testing.T) {
	f := foundedSite(t)
	f.up = founders[:3]
	f.run(Request{Members: []string{"c"}})

	for _, d := range f.prepare(false).Hosts {
		k := d.Keys
		replaced := d.Name == "c"
		if k.Delivered != (d.Name < "c") || k.Replace != replaced || (k.Book == nil) != replaced || k.Key == nil {
			t.Errorf("%s: %+v", d.Name, k)
		}
		for name := range d.Files {
			if IsNodesOwn(name) {
				t.Errorf("%s gets %s like any file", d.Name, name)
			}
		}
	}
}

func TestPrepareHasNothingForAHostThatIsShutOut(t *testing.T) {
	f := trustingSite(t)
	f.editTrust("\nb =", "\n# b =")
	hosts := f.prepare(false).Hosts
	if len(hosts) != 3 || slices.ContainsFunc(hosts, func(d *Delivery) bool { return d.IsCalled("b") }) {
		t.Errorf("%d hosts, or b among them", len(hosts))
	}
}

func TestUsedKeysAreSetAsideThoughNoHostAnswers(t *testing.T) {
	f := foundedSite(t)
	f.run(Request{Members: []string{"e"}})
	all := f.prepare(false)
	for _, d := range all.Hosts {
		d.Keys.Used = d.Name != "b"
	}
	f.must(all.SetKeysAside(t.Context(), f.Config))

	for _, d := range f.prepare(false).Hosts {
		if d.Keys.Delivered != (d.Name != "b") || d.Keys.Key == nil {
			t.Errorf("%s: %+v", d.Name, d.Keys)
		}
	}
	f.expect("hosts/a/key_0.pem", missing)
}

func TestPrepareLeavesADroppedFileToDeploy(t *testing.T) {
	f := foundedSite(t)
	f.write("common/secrets/old", "text")
	f.run(Request{Members: []string{"e"}})
	f.write("common/secrets/old", missing)

	all := f.prepare(false)
	if !slices.Equal(all.Hosts[0].Dropped, []string{"secrets/old"}) || len(all.Warnings)+len(all.Notes) > 0 {
		t.Errorf("dropped %q, and said %+v", all.Hosts[0].Dropped, all.Report)
	}
}

func TestARenamedHostKeepsItsEarlierFiles(t *testing.T) {
	f := trustingSite(t)
	copied := Digest([]byte(f.read("hosts/b/trust.toml")))
	f.run(Request{Rename: []string{"b=g"}})
	if g := f.prepare(true).Hosts[1]; !slices.Contains(g.Earlier["trust.toml"], copied) {
		t.Errorf("%s has had %q, but not %s", g.Name, g.Earlier["trust.toml"], copied)
	}
}

func TestGitIgnoreFilesAreOverlooked(t *testing.T) {
	f := foundedSite(t)
	f.write("common/.gitignore", "/data/\n")
	f.write("hosts/a/.gitignore", "/data/\n")

	report, err := Run(t.Context(), f.Config, &Request{})
	f.must(err)
	if said := fmt.Sprintf("%+v", report); strings.Contains(said, ".gitignore") {
		t.Errorf("setup says %s", said)
	}
	for _, d := range f.prepare(false).Hosts {
		if d.Files[".gitignore"] != nil {
			t.Errorf("%s gets the file", d.Name)
		}
	}
}

func TestEarlierListsEachReturnAndRemoval(t *testing.T) {
	f := foundedSite(t)
	f.write("hosts/b/permissions.toml", "default = 'deny' # edited\n")
	var want []string
	for _, text := range []string{"one", "two", "one", missing, "one", missing} {
		f.write("common/secrets/x", text)
		f.run(Request{})
		want = append(want, strings.Replace(Digest([]byte(text)), Digest([]byte(missing)), Removed, 1))
	}

	// A host keeps them through a new name, and through an absence.
	f.run(Request{Rename: []string{"b=g"}})
	f.run(Request{Remove: []string{"d"}})
	f.run(Request{Members: []string{"d"}})
	for _, d := range f.prepare(true).Hosts {
		if !slices.Equal(d.Earlier["secrets/x"], want) || len(d.Earlier["permissions.toml"]) > 3 {
			t.Errorf("%s has had %q", d.Name, d.Earlier)
		}
	}
}

func TestOnlyAnUnchangedFileHasADate(t *testing.T) {
	f := foundedSite(t)
	f.write("common/permissions.toml", "default = 'deny' # new\n")
	f.must(os.Chtimes(f.path("hosts/a/permissions.toml"), f.Now, f.Now))
	f.must(os.Chtimes(f.path("hosts/a/admin-token"), f.Now, f.Now))
	f.must(os.Chtimes(f.path("hosts/a/foxmq.toml"), f.Now, f.Now.AddDate(-40, 0, 0)))

	since := f.prepare(true).Hosts[0].Since
	if !since["admin-token"].Equal(f.Now) || !since["permissions.toml"].IsZero() || !since["foxmq.toml"].IsZero() {
		t.Errorf("the dates are %v", since)
	}
}
