package client_test

import (
	"flag"
	"testing"
)

func TestMain(m *testing.M) {
	// The tests mostly wait, so more can run than there are processors. The flag overrides this.
	flag.Set("test.parallel", "4")
	m.Run()
}
