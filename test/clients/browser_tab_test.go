package clients

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/debugger"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/chromium"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// needBrowser is needPrograms for a test that also bundles a page, and opens it.
func needBrowser(t *testing.T) {
	t.Helper()
	needPrograms(t)
	_, err := filepath.Glob(root + "/examples/browser/*") // for Go's test cache
	kit.Must(t, err)

	for _, program := range []string{"chromium", "esbuild"} {
		if _, err := exec.LookPath(program); err != nil {
			skipWithout(t, program)
		}
	}
}

// bundlePage returns a folder whose index.html runs a script, which esbuild has bundled without
// any option. The page allows no other script.
func bundlePage(sh shell, script string) string {
	site := shell{t: sh.t, dir: sh.t.TempDir()}
	site.write("index.html", `<!doctype html><meta charset="utf-8">`+
		`<meta http-equiv="Content-Security-Policy" content="default-src 'self'; connect-src ws: wss:">`+
		`<script src="bundle.js"></script>`)

	bundle(sh, script, site.dir)
	return site.dir
}

// bundle writes bundle.js into a folder. There must be no warning.
func bundle(sh shell, script, folder string) {
	out := sh.run("esbuild", script, "--bundle", "--log-level=warning", "--outfile="+folder+"/bundle.js")
	if out != "" {
		sh.t.Error(out)
	}
}

// serve returns the URL of a folder. Like a page on a robot, it is no secure context.
func serve(t *testing.T, folder string) string {
	server := httptest.NewServer(http.FileServerFS(os.DirFS(folder)))
	t.Cleanup(server.Close)
	return strings.Replace(server.URL, "127.0.0.1", chromium.Host, 1)
}

// certificateOf returns the one that a node shows to browsers.
func certificateOf(t *testing.T, node *cluster.Node) *x509.Certificate {
	conn, err := tls.Dial("tcp", node.SecureWebSockets, node.Trust())
	kit.Must(t, err)
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0]
}

// trusting makes a browser accept the keys of these certificates.
func trusting(certificates ...*x509.Certificate) chromedp.ExecAllocatorOption {
	var hashes []string
	for _, certificate := range certificates {
		hash := sha256.Sum256(certificate.RawSubjectPublicKeyInfo)
		hashes = append(hashes, base64.StdEncoding.EncodeToString(hash[:]))
	}
	return chromedp.Flag("ignore-certificate-errors-spki-list", strings.Join(hashes, ","))
}

// browser is a running Chromium.
type browser struct{ ctx context.Context }

func startBrowser(t *testing.T, options ...chromedp.ExecAllocatorOption) browser {
	ctx, stop := chromedp.NewContext(chromium.Allocator(t, options...))
	t.Cleanup(stop)
	kit.Must(t, chromedp.Do(ctx))
	return browser{ctx}
}

// tab is an open page.
type tab struct {
	t     *testing.T
	ctx   context.Context
	close func()
}

// open opens a tab, which is closed when the test ends. An uncaught exception fails the test.
func (b browser) open(t *testing.T, url string) *tab {
	ctx, closeTab := chromedp.NewContext(b.ctx)
	kit.Must(t, chromedp.Do(ctx))

	messages := chromedp.Console(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for message, err := range messages {
			if err == nil && message.IsException() {
				t.Errorf("%s: %s", url, message)
			}
		}
	}()
	t.Cleanup(func() {
		closeTab()
		<-done
	})

	kit.Must(t, chromedp.Do(ctx, chromedp.Navigate(url)))
	return &tab{t: t, ctx: ctx, close: closeTab}
}

// visit loads a new page for a subtest, which costs far less than a new tab.
func (p *tab) visit(t *testing.T, url string) *tab {
	kit.Must(t, chromedp.Do(p.ctx, chromedp.Navigate(url)))
	return &tab{t: t, ctx: p.ctx, close: p.close}
}

// try runs the body of an async function, and returns its result as a text. Each %s is a value.
func (p *tab) try(format string, values ...any) (string, error) {
	literals := make([]any, len(values))
	for i, value := range values {
		literal, err := json.Marshal(value)
		if err != nil {
			return "", err
		}
		literals[i] = literal
	}

	ctx, cancel := context.WithTimeout(p.ctx, 2*kit.Patience)
	defer cancel()
	script := "(async () => {" + fmt.Sprintf(format, literals...) + "})().then(String)"
	return chromedp.Run(ctx, chromedp.Evaluate[string](script, chromedp.EvalAwaitPromise))
}

// run is like try, but the function must not throw.
func (p *tab) run(format string, values ...any) string {
	p.t.Helper()
	result, err := p.try(format, values...)
	kit.Must(p.t, err)
	return result
}

// await waits until an expression has a value.
func (p *tab) await(expression, want string) {
	p.t.Helper()
	var got string
	if !kit.Comes(kit.Patience, slowly(func() bool {
		got = p.run("return " + expression)
		return got == want
	})) {
		text := p.run("return document.body.innerText")
		p.t.Fatalf("%s is %q, want %q; the page says:\n%s", expression, got, want, text)
	}
}

// slowly makes a condition pause when it fails. Each look at a page keeps the browser busy.
func slowly(holds func() bool) func() bool {
	return func() bool {
		if holds() {
			return true
		}
		time.Sleep(100 * time.Millisecond)
		return false
	}
}

// halt stops the page's thread, and leaves its sockets open. The function that it returns lets the
// page go on, beginning with a statement.
func (p *tab) halt(statement string) (resume func()) {
	_, err := chromedp.Call(p.ctx, debugger.Enable, debugger.EnableParams{})
	kit.Must(p.t, err)

	pause := chromedp.Evaluate[int]("setTimeout(() => { debugger; " + statement + " })")
	first := func(debugger.EventPaused) bool { return true }
	_, err = chromedp.Run(p.ctx, chromedp.WaitEvent(debugger.Paused, first, pause))
	kit.Must(p.t, err)

	return func() {
		_, err := chromedp.Call(p.ctx, debugger.Disable, cdp.Empty{})
		kit.Must(p.t, err)
	}
}

// freeze is like halt, but the browser does it, and closes the page's sockets.
func (p *tab) freeze(statement string) (resume func()) {
	p.run("document.addEventListener('resume', () => { " + statement + " }, { once: true })")
	p.setState(page.SetWebLifecycleStateStateFrozen)
	return func() { p.setState(page.SetWebLifecycleStateStateActive) }
}

// setState freezes the page, as a browser does to save power, or lets it go on. Either hides it.
func (p *tab) setState(state page.SetWebLifecycleStateState) {
	p.t.Helper()
	_, err := chromedp.Call(p.ctx, page.SetWebLifecycleState, page.SetWebLifecycleStateParams{State: state})
	kit.Must(p.t, err)
}
