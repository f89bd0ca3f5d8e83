package output

import (
	"bufio"
	"fmt"
	"io"
	"strings"
)

// CanAsk reports whether a person sees a question, and can answer it.
func CanAsk(in io.Reader, out io.Writer) bool { return IsTerminal(in) && IsTerminal(out) }

// Ask reports whether the answer to a question is yes. The end of the input counts as no.
func Ask(in io.Reader, out io.Writer, question string) bool {
	fmt.Fprintf(out, "%s [y/N] ", question)
	answer, _ := bufio.NewReader(in).ReadString('\n')
	answer = strings.ToLower(strings.TrimSpace(answer))
	return answer == "y" || answer == "yes"
}
