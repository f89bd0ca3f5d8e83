package pages

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/chromium"
)

const screenshots = "../../bin/screenshots"

// browser is a tab of headless Chromium.
type browser struct {
	t    *testing.T
	ctx  context.Context
	base string // URL of the node that it visits

	mu      sync.Mutex
	console []string // errors and warnings; guarded by mu
}

func newBrowser(t *testing.T) *browser {
	ctx := chromium.Allocator(t, chromedp.Flag("disable-lcd-text", true), chromedp.Flag("font-render-hinting", "none"))
	ctx, closeTab := chromedp.NewContext(ctx)
	b := &browser{t: t, ctx: ctx}
	messages := chromedp.Console(ctx)
	var reader sync.WaitGroup
	reader.Go(func() {
		for m, err := range messages {
			if err == nil && (m.IsException() || m.Type == "error" || m.Type == "warning") {
				b.mu.Lock()
				b.console = append(b.console, m.String())
				b.mu.Unlock()
			}
		}
	})
	t.Cleanup(func() { closeTab(); reader.Wait() })
	b.dress(looks[0])
	return b
}

func (b *browser) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func try[T any](b *browser, action chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(b.ctx, kit.Patience)
	defer cancel()
	return chromedp.Run(ctx, action)
}

func do[T any](b *browser, action chromedp.Action[T]) T {
	b.t.Helper()
	result, err := try(b, action)
	b.must(err)
	return result
}

// step runs a subtest, in which the console must stay silent but for lines with one of the
// expected texts.
func (b *browser) step(name string, f func(), expected ...string) {
	parent := b.t
	defer func() { b.t = parent }()
	parent.Run(name, func(t *testing.T) {
		b.t = t
		f()
		do(b, chromedp.Navigate("about:blank"))
		b.mu.Lock()
		defer b.mu.Unlock()
	lines:
		for _, line := range b.console {
			for _, text := range expected {
				if strings.Contains(line, text) {
					continue lines
				}
			}
			t.Errorf("console: %s", line)
		}
		b.console = nil
	})
}

// script makes an expression in which each %s is a value, and $ and $$ select elements.
func script(format string, values ...any) string {
	literals := make([]any, len(values))
	for i, v := range values {
		literals[i], _ = json.Marshal(v)
	}
	return "(($, $$) => (" + fmt.Sprintf(format, literals...) +
		"))(s => document.querySelector(s), s => [...document.querySelectorAll(s)])"
}

func (b *browser) eval(format string, values ...any) string {
	b.t.Helper()
	return do(b,
		chromedp.Evaluate[string]("Promise.resolve("+script(format, values...)+").then(String)",
			chromedp.EvalAwaitPromise))
}

func (b *browser) expect(want, expression string) {
	b.t.Helper()
	if got := b.eval(expression); got != want {
		b.t.Errorf("%s is %q, want %q", expression, got, want)
	}
}

// await waits until an expression holds. Errors do not count, since the page may be loading.
func (b *browser) await(format string, values ...any) {
	b.t.Helper()
	if !kit.Comes(kit.Patience, func() bool {
		holds, _ := try(b, chromedp.Evaluate[bool](`document.readyState == "complete" && !!`+script(format, values...)))
		return holds
	}) {
		b.t.Fatalf("never true: %s\nthe page says: %.3000s",
			fmt.Sprintf(format, values...), b.eval(`document.body.innerText`))
	}
}

func (b *browser) sees(texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		b.await(`document.body.innerText.includes(%s)`, text)
	}
}

func (b *browser) open(path string, texts ...string) {
	b.t.Helper()
	do(b, chromedp.Navigate(b.base+path))
	b.sees(texts...)
}

// click clicks the first link or button whose text begins so, and agrees if the page asks.
func (b *browser) click(text string) {
	b.t.Helper()
	const find = `$$("main a, button").find(e => e.textContent.trim().startsWith(%s))`
	b.await(find, text)
	b.eval(`window.confirm = () => true, `+find+`.click()`, text)
}

// follow clicks, and waits for the next page.
func (b *browser) follow(text string) {
	b.t.Helper()
	b.eval(`window.left = true`)
	b.click(text)
	b.await(`!window.left`)
}

// fill sets fields, given as names and values.
func (b *browser) fill(pairs ...string) {
	b.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		b.eval(`Object.assign($(%s), {value: %s, checked: true})`, "main [name="+pairs[i]+"]", pairs[i+1])
	}
}

func (b *browser) logIn(token string) {
	b.t.Helper()
	b.open("/login")
	b.fill("token", token)
	b.follow("Log in")
}

type look struct {
	name, scheme  string
	width, height int64
}

var looks = []look{{"light", "light", 1440, 900}, {"dark", "dark", 1440, 900}, {"phone", "light", 375, 1150}}

func (b *browser) dress(l look) {
	b.t.Helper()
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: l.scheme}},
	})
	b.must(err)
	do(b, chromedp.EmulateViewport(l.width, l.height))
}

// overprints is an expression for two texts whose visible parts overlap, or false.
const overprints = `(() => {
	const seen = [], range = new Range(), texts = document.createTreeWalker($("main"), NodeFilter.SHOW_TEXT);
	while (texts.nextNode()) {
		const text = texts.currentNode, parent = text.parentElement;
		if (!text.data.trim() || parent.closest("svg, #stage, #gone, pre") || !parent.checkVisibility()) continue;
		range.selectNode(text);
		for (let box of range.getClientRects()) {
			const within = (other) => ({
				left: Math.max(box.left, other.left), right: Math.min(box.right, other.right),
				top: Math.max(box.top, other.top), bottom: Math.min(box.bottom, other.bottom),
			});
			for (let e = parent; e && !e.matches(".scroll:not(.capped)"); e = e.parentElement) {
				if (getComputedStyle(e).overflow != "visible") box = within(e.getBoundingClientRect());
			}
			const card = parent.closest(".card"), large = (b) => b.right - b.left > 2 && b.bottom - b.top > 6;
			const under = seen.find((other) => other.card == card && other.text != text && large(within(other.box)));
			if (under) return under.text.data + " and " + text.data;
			seen.push({text, card, box});
		}
	}
	return false;
})()`

// inspect checks in every look what must hold for any page, and photographs it.
func (b *browser) inspect(name string) {
	b.t.Helper()
	for _, l := range looks {
		b.dress(l)
		b.eval(`document.getAnimations().forEach(a => a.finish())`)
		for fault, expression := range map[string]string{
			"is wider than the window": `document.documentElement.scrollWidth > innerWidth`,
			"cuts off a card":          `$$(".card").some(e => e.scrollWidth > e.clientWidth + 1)`,
			"prints text over text":    overprints,
			"has a tall menu":          `!!$(".side") && $("main").offsetTop > 64`,
			"has a client's markup":    `!!(window.injected || $("#injected"))`,
			"has an unlabelled field":  `$$("input, select, textarea").some(e => !e.labels.length && !e.ariaLabel)`,
			"has the wrong colours": script(
				`getComputedStyle(document.body).backgroundColor.match(/\d+/)[0] < 128 != %s`,
				l.scheme == "dark"),
		} {
			if found := b.eval(expression); found != "false" {
				b.t.Errorf("%s, %s: the page %s: %s", name, l.name, fault, found)
			}
		}
		b.photograph(name + "-" + l.name)
	}
	b.dress(looks[0])
}

// photograph keeps a screenshot with -screenshots, or once the test has failed.
func (b *browser) photograph(name string) {
	b.t.Helper()
	if !*allScreenshots && !b.t.Failed() {
		return
	}

	b.must(os.MkdirAll(screenshots, 0o755))
	shot, err := chromedp.Call(b.ctx, page.CaptureScreenshot, page.CaptureScreenshotParams{OptimizeForSpeed: new(true)})
	b.must(err)
	b.must(os.WriteFile(filepath.Join(screenshots, name+".png"), shot.Data, 0o644))
}
