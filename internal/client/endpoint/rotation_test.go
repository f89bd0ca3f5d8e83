package endpoint

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

func rotationOf(t *testing.T, urls ...string) *Rotation {
	var all []*Endpoint
	for _, url := range urls {
		e, err := Parse(url)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, e)
	}
	return NewRotation(all)
}

func TestReferencesThatFormACircleAreLeft(t *testing.T) {
	for _, refers := range []map[string]string{
		{"a:1": "a:1", "b:1": "b:1"},
		{"a:1": "b:1", "b:1": "a:1"},
		{"a:1": "d:1", "d:1": "a:1", "b:1": "d:1"},
	} {
		r := rotationOf(t, "a:1", "b:1", "c:1", "d:1")
		for moves := 0; r.Current().URL.Host != "c:1"; moves++ {
			if moves == 2*r.Len() {
				t.Fatalf("%v: the client never tries c", refers)
			}
			r.Advance(refers[r.Current().URL.Host])
		}
	}
}

// nameServer answers all lookups until the test ends. The function that it returns sets the answer.
func nameServer(t *testing.T) (answer func(ips ...string)) {
	var known []netip.Addr
	lookup = func(context.Context, string, string) ([]netip.Addr, error) {
		if len(known) == 0 {
			return nil, &net.DNSError{Err: "no such host"}
		}
		return slices.Clone(known), nil
	}
	t.Cleanup(func() { lookup = net.DefaultResolver.LookupNetIP })
	return func(ips ...string) { known = container.Map(ips, netip.MustParseAddr) }
}

// round returns the addresses that a client tries if all of them fail. It dials none.
func round(t *testing.T, r *Rotation) (tried []string) {
	for len(tried) < r.Len() {
		server, err := r.resolve(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		tried = append(tried, server.addr)
		r.Advance("")
	}
	return tried
}

func TestEachAddressOfANameIsAServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nameServer(t)("127.0.0.2", "127.0.0.3", "::1", "127.0.0.4", "127.0.0.2")
		want := []string{"127.0.0.9:1", "127.0.0.2:1", "127.0.0.3:1", "127.0.0.4:1", "[::1]:1", "127.0.0.8:1"}

		firsts := map[string]bool{}
		for range 100 {
			r := rotationOf(t, "127.0.0.9:1", "cluster.test:1", "127.0.0.8:1")
			tried := round(t, r)
			if again := round(t, r); !slices.Equal(again, tried) {
				t.Fatalf("tries %v, and then %v", tried, again)
			}

			firsts[tried[1]] = true
			slices.Sort(tried[1:4])
			if !slices.Equal(tried, want) || len(r.Dialers()) != len(want) {
				t.Fatalf("tries %v, and has %d dialers", tried, len(r.Dialers()))
			}
		}
		if len(firsts) != 3 {
			t.Errorf("clients begin only with %v", firsts)
		}
	})
}

func TestANameIsLookedUpAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer, r := nameServer(t), rotationOf(t, "cluster.test:1")
		if _, err := r.Dial(t.Context()); !errors.As(err, new(*net.DNSError)) {
			t.Errorf("without an address: %v", err)
		}

		for _, step := range []struct{ answer, want []string }{
			{[]string{"::1", "127.0.0.1"}, []string{"cluster.test:1"}},
			{[]string{"127.0.0.2", "127.0.0.3"}, []string{"127.0.0.2:1", "127.0.0.3:1"}},
			{nil, []string{"127.0.0.2:1", "127.0.0.3:1"}},
			{[]string{"127.0.0.4"}, []string{"127.0.0.4:1"}},
		} {
			answer(step.answer...)
			if tried := slices.Sorted(slices.Values(round(t, r))); !slices.Equal(tried, step.want) {
				t.Errorf("after the answer %v it tries %v", step.answer, tried)
			}
		}
	})
}

func TestASlowNameServerStillTellsOfANewAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer, r := nameServer(t), rotationOf(t, "cluster.test:1")
		answer("127.0.0.2")
		round(t, r)

		answer("127.0.0.3")
		quick := lookup
		lookup = func(ctx context.Context, network, host string) ([]netip.Addr, error) {
			if !pace.Sleep(ctx, time.Second) {
				return nil, ctx.Err()
			}
			return quick(ctx, network, host)
		}

		for _, want := range []string{"127.0.0.2:1", "127.0.0.3:1"} {
			if tried := round(t, r); tried[0] != want {
				t.Errorf("tries %v, want %s", tried, want)
			}
			synctest.Sleep(2 * time.Second)
		}
	})
}

func TestAServerThatItsNameHasLostStaysTheCurrentOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer, r := nameServer(t), rotationOf(t, "cluster.test:1")
		answer("127.0.0.2")
		round(t, r)

		answer("127.0.0.3")
		r.Current().Refresh(t.Context())
		if all := r.servers(r.Current()); len(all) != 2 || all[0].addr != "127.0.0.2:1" {
			t.Errorf("the servers are %v", all)
		}
		if r.Advance(""); r.Current().addr != "127.0.0.3:1" || r.Len() != 1 {
			t.Errorf("moves to %s, one of %d", r.Current().addr, r.Len())
		}
	})
}

func TestAnotherAddressOfANameIsUsedUntilItFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nameServer(t)("127.0.0.2", "127.0.0.3", "127.0.0.4")
		r := rotationOf(t, "cluster.test:1")
		others, prefer := r.Others(t.Context())
		all := r.Current().addresses()
		if len(others) != 2 {
			t.Fatalf("%d others", len(others))
		}

		prefer(1)
		r.Advance("")
		if got := r.From(r.Current()).Current().String(); got != "mqtt://cluster.test:1 at "+all[2] {
			t.Errorf("uses %s of %v", got, all)
		}
		if others, _ := r.Others(t.Context()); others != nil {
			t.Error("the preferred server may be skipped too, so the client may never stay")
		}

		r.Advance(all[1])
		if got := r.Current().addr; got != all[1] {
			t.Errorf("referred to %s, it uses %s", all[1], got)
		}

		picked := map[string]bool{}
		for range 100 {
			r.Current().PickAddress(t.Context())
			picked[r.Current().address()] = true
		}
		if len(picked) != 3 {
			t.Errorf("a bridge tries %v", picked)
		}
	})
}

func TestDiallingAnAddressKeepsTheNameAndTheQuery(t *testing.T) {
	nameServer(t)("127.0.0.1")
	asked := make(chan string, 2)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		asked <- r.TLS.ServerName + " " + r.Host + r.RequestURI
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()

	_, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	dial := func(name string) error {
		r := rotationOf(t, "wss://ann:secret@"+name+":"+port+"/mqtt?token=a%2Fb&x=1")
		r.Current().TLS = server.Client().Transport.(*http.Transport).TLSClientConfig
		_, err := r.Dial(t.Context())
		return err
	}

	// The certificate is for example.com and 127.0.0.1.
	if err := dial("other.test"); !errors.As(err, new(x509.HostnameError)) {
		t.Errorf("with another name: %v", err)
	}
	err := dial("example.com")
	if len(asked) != 1 {
		t.Fatalf("%d requests: %v", len(asked), err)
	}
	if got := <-asked; got != "example.com example.com:"+port+"/mqtt?token=a%2Fb&x=1" {
		t.Errorf("the server was asked for %s", got)
	}
	if !strings.HasPrefix(err.Error(), "wss://example.com:"+port+"/mqtt: ") {
		t.Errorf("the error shows more than the server: %v", err)
	}
}
