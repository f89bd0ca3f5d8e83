package clients

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/foxmq/foxmq/test/kit/chromium"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestBrowser checks what only a page meets, with the package as a user installs and bundles it.
func TestBrowser(t *testing.T) {
	t.Parallel()
	needBrowser(t)

	user := installTarball(t)
	user.write("page.js", "import { connect } from 'foxmq'\nwindow.connect = connect\n")
	folder := bundlePage(user, "page.js")
	site := serve(t, folder)
	secureSite := httptest.NewTLSServer(http.FileServerFS(os.DirFS(folder)))
	t.Cleanup(secureSite.Close)

	config := cluster.Config{Nodes: 1, Doors: true, Flags: []string{"--websockets-origins", site}}
	node := cluster.New(t, config).Nodes[0]
	server := "ws://" + node.WebSockets

	// A hidden page is throttled as in a user's browser, but after a second instead of minutes.
	b := startBrowser(t, trusting(secureSite.Certificate()),
		chromedp.Flag("disable-background-timer-throttling", false),
		chromedp.Flag("enable-features", "IntensiveWakeUpThrottling:grace_period_seconds/1"))
	p := b.open(t, site)

	t.Run("errors", func(t *testing.T) {
		otherSite := strings.Replace(site, chromium.Host, "127.0.0.1", 1)
		for _, test := range []struct{ site, server, options, want string }{
			{site, node.MQTT, "", "TypeError: a browser cannot reach"},
			{site, "wss://" + node.SecureWebSockets, "tls: { ca: 'x' }", "TypeError: a page cannot set the option tls"},
			{site, "wss://" + node.SecureWebSockets, "", "a certificate that the browser trusts"},
			{site, "ws://" + strings.TrimPrefix(site, "http://") + "/wrong", "", "the path"},
			{otherSite, server, "", "--websockets-origins allows " + otherSite},
			{secureSite.URL, strings.Replace(server, "127.0.0.1", chromium.Host, 1), "", "use wss://"},
		} {
			got := p.visit(t, test.site).run(`return new Promise((resolve) => {
				connect(%s, { onStatus: ({ error }) => resolve(error), `+test.options+` }).catch(resolve)
			})`, test.server)
			if !strings.Contains(got, test.want) {
				t.Errorf("%s from %s gives %q, want %q", test.server, test.site, got, test.want)
			}
		}
	})
	t.Run("a machine that sleeps", func(t *testing.T) { testSleep(p.visit(t, site), server) })
	t.Run("a backlog", func(t *testing.T) { testBacklog(p.visit(t, site), server) })
	t.Run("slow loops", func(t *testing.T) { testSlowLoops(p.visit(t, site), server) })
	t.Run("back-pressure", func(t *testing.T) { testBackPressure(p.visit(t, site), server) })
	t.Run("a handler that stops its worker", func(t *testing.T) { testStopInHandler(p.visit(t, site), server) })

	// These come last, since a freeze hides the tab for good.
	t.Run("a short freeze", func(t *testing.T) { testShortFreeze(p.visit(t, site), server) })
	t.Run("a hidden page", func(t *testing.T) {
		if os.Getenv("FOXMQ_LONG") == "" {
			t.Skip("it waits for 20 s; set FOXMQ_LONG")
		}
		testHidden(p.visit(t, site), server)
	})
}

// testSleep sets the wall clock back, which is harmless. Then it lets only that clock go on, as some
// systems do while they sleep.
func testSleep(p *tab, server string) {
	p.run(`
		const client = await connect(%s, { keepAlive: 60000 })
		const claim = await client.claim('sleep')
		const { now } = Date

		Date.now = () => now() - 3600000
		window.seen = [isSecureContext, claim.held]
		Date.now = now
		seen.push(claim.held, (await claim.lost).code, (await client.claim('sleep')).held)
		window.cause = (await claim.lost).message`, server)
	p.await("seen", "false,true,false,claim-lost,true")
	p.await("cause.includes('the page was blocked or asleep') || cause", "true")
}

// testShortFreeze ends long before the lease. But Chromium closes the sockets of a page that it
// freezes, which passes the claim on at once.
func testShortFreeze(p *tab, server string) {
	p.run(`
		document.addEventListener('resume', () => { window.heldAtResume = claim.held })
		window.claim = await (await connect(%s, { keepAlive: 60000 })).claim('freeze')
		window.firstToken = claim.token`, server)
	p.setState(page.SetWebLifecycleStateStateFrozen)
	p.setState(page.SetWebLifecycleStateStateActive)

	p.await("window.heldAtResume", "false")
	p.await("claim.signal.aborted || claim.token > firstToken", "true") // the reconnect may overtake the closing
}

// testBacklog lets a page read packets for the length of a lease, but no answer to a ping. That is
// what a page sees that is far behind. Each packet takes a second by the page's clock.
func testBacklog(p *tab, server string) {
	p.run(`
		const client = await connect(%s, { keepAlive: 60000 })
		const claim = await client.claim('backlog')

		const PINGREQ = 0xC0
		const { send } = WebSocket.prototype
		WebSocket.prototype.send = function (data) {
			if (data[0] !== PINGREQ) send.call(this, data)
		}

		const { now } = Date
		let seconds = 0
		Date.now = () => now() + 1000 * seconds
		for (; claim.held && seconds < 123; seconds++) await client.publish('backlog', 'x')
		window.held = claim.held`, server)
	p.await("held", "false")
}

// testSlowLoops counts the slow items that a page handles without a turn of its event loop: those
// of a stream's buffer, and then jobs that may all run at once.
func testSlowLoops(p *tab, server string) {
	p.run(`
		const client = await connect(%s, { keepAlive: 60000 })
		const count = 12
		const publishAll = (prefix) =>
			Promise.all(Array.from({ length: count }, (_, i) => client.publish(prefix + i, 'x', { retain: true })))

		let handled = 0
		let inRow = 0
		window.mostInRow = 0
		const { port1, port2 } = new MessageChannel()
		port1.onmessage = () => { inRow = 0 }
		function handle () {
			port2.postMessage('')
			mostInRow = Math.max(mostInRow, ++inRow)
			for (const end = performance.now() + 20; performance.now() < end;);
			return ++handled
		}

		await publishAll('slow/value/')
		for await (const _ of await client.watch('slow/value/+')) if (handle() === count) break

		await (await client.work('slow', handle, { filter: 'slow/job/+' })).stop()
		await publishAll('slow/job/')
		await new Promise((resolve) => {
			client.work('slow', () => handle() === 2 * count && resolve(), { concurrency: count })
		})`, server)
	if got := p.run("return mostInRow <= 4 || mostInRow"); got != "true" {
		p.t.Errorf("the page has handled %s slow items in a row", got)
	}
}

// testBackPressure awaits messages at QoS 0, which no answer holds back.
func testBackPressure(p *tab, server string) {
	p.run(`
		const { send } = WebSocket.prototype
		window.mostBuffered = 0
		WebSocket.prototype.send = function (data) {
			send.call(this, data)
			mostBuffered = Math.max(mostBuffered, this.bufferedAmount)
		}

		const client = await connect(%s, { keepAlive: 60000 })
		for (let i = 0; i < 100; i++) await client.publish('flood', new Uint8Array(100000), { qos: 0 })`, server)
	p.await("mostBuffered > 100000 && mostBuffered < 500000", "true")
}

func testStopInHandler(p *tab, server string) {
	p.run(`
		const client = await connect(%s, { keepAlive: 60000 })
		const worker = await client.work('last', () => worker.stop(), { filter: 'last' })
		await client.publish('last', 'x')
		await worker.done`, server)
}

// testHidden waits until a chain of timers has stood still for longer than a connection could.
func testHidden(p *tab, server string) {
	p.setState(page.SetWebLifecycleStateStateFrozen)
	p.setState(page.SetWebLifecycleStateStateActive)
	p.run(`
		window.errors = []
		const client = await connect(%s, { onStatus: ({ error }) => error && errors.push(error) })
		window.claim = await client.claim('hidden')
		window.tickedAt = Date.now()
		setInterval(() => { tickedAt = Date.now() }, 100)`, server)

	p.await("document.hidden && Date.now() - tickedAt > 20000", "true")
	p.await("[claim.held, ...errors]", "true")
}
