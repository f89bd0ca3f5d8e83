// Package chromium starts Debian's Chromium for tests.
package chromium

import (
	"context"
	"os/exec"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/foxmq/foxmq/test/kit"
)

// Host is a name for 127.0.0.1. Unlike that address, it gives a page no secure context.
const Host = "robot.test"

// Allocator returns the context for a headless browser, which ends with the test. The options
// replace those of the same name. It skips the test if Chromium is missing.
func Allocator(t *testing.T, options ...chromedp.ExecAllocatorOption) context.Context {
	path, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("chromium is not installed")
	}

	// The defaults turn background networking off. The rule leaves the browser no host
	// but loopback.
	own := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(path), chromedp.DisableGPU, chromedp.StartTimeout(kit.Patience),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP "+Host+" 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"),

		// The first two are chromedp's defaults. The address bar's popups cost as much as a tab.
		chromedp.Flag("disable-features", "Translate,BlinkGenPropertyTrees,WebUIOmniboxPopup,WebUIOmniboxAimPopup"),
	}
	all := slices.Concat(chromedp.DefaultExecAllocatorOptions[:], own, options)

	ctx, stop := chromedp.NewExecAllocator(context.Background(), all...)
	t.Cleanup(stop)
	return ctx
}
