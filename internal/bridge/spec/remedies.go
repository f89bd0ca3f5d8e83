package spec

import (
	"fmt"
	"regexp"
)

// remedies are for common mistakes that the decoder can only name.
var remedies = []struct{ mistake, remedy string }{
	{`\.(password|secret|secret-headers.*)" cannot`, `secrets stay on the nodes: write { file = "NAME" } or { variable = "BRIDGE_NAME" }`},
	{`\.(brokers|events)" cannot`, `write a list: ["…"]`},
	{`\.version" cannot`, `write "5" or "3.1.1", with the quotes`},
	{`\.out" cannot`, `write rules such as [{ filter = "sensors/#" }]`},
	{`\.in" cannot`, `write rules such as [{ from = "commands" }]`},
	{`key "bridge\.\w+\.(key|events|events-to|batch-size|retry-m..|limit|at-limit|out|in)"$`, "move it up, directly below [[bridge]]"},
}

// withRemedy adds a remedy to an error of the decoder, if there is one.
func withRemedy(err error) error {
	for _, r := range remedies {
		if regexp.MustCompile(r.mistake).MatchString(err.Error()) {
			return fmt.Errorf("%w; %s", err, r.remedy)
		}
	}
	return err
}
