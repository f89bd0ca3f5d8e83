package logging

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

const (
	// ShortestSecret is the minimum length in bytes of a secret that the function Without hides.
	// Shorter ones occur in any text by chance.
	ShortestSecret = 6
	// ShortestToken is the minimum length of a secret for which Alias shows a digest. A shorter
	// secret could be guessed from its digest.
	ShortestToken = 16

	blank       = "***"
	aliasPrefix = "hidden-"
)

var (
	// webToken matches a JWT, even a truncated one. A JWT's header and payload are JSON objects in
	// base64, so they begin with ey or ew. The shortest header, {"alg":"none"}, has 19 characters
	// in base64.
	webToken = regexp.MustCompile(`eyJ[\w=-]{16,}\.[\w.=-]*|e[wy][\w=-]{14,}\.e[wy][\w.=-]*`)
	// wholeWebToken matches only a JWT with a complete header and payload, and so not a name such
	// as gateway-0123456789abcdef.ewr1.
	wholeWebToken = regexp.MustCompile(`e(?:yJ|yA|wo|w0)[\w=-]{16,}\.e[wy3][\w=-]+\.`)
	// labelled has patterns for a secret that follows a label, such as "password=". The first group
	// is the label.
	labelled = []*regexp.Regexp{
		regexp.MustCompile(`(://[^\s/:@"]*:)[^\s/"]*(@)`),
		regexp.MustCompile(`(?i)([?&][\w.-]*(?:token|key|secret|password|passwd|pwd|sig|signature|auth)=)[^\s&"]+`),
		regexp.MustCompile(`(?i)(\b(?:password|pwd)=)[^\s&;"]+`), // in a database connection string
		regexp.MustCompile(`((?:Bearer|Basic) )[\w.~+/=-]{16,}`),
	}
)

// Alias returns the text to show instead of a secret. For a long secret it is a digest, so that
// different secrets can be told apart.
func Alias(secret string) string {
	if len(secret) < ShortestToken {
		return blank
	}
	return fmt.Sprintf("%s%.10x", aliasPrefix, sha256.Sum256([]byte(secret)))
}

// Redact hides the credentials that can be recognized by their form: JWTs, passwords and keys in
// URLs, and the values of Authorization headers. Loggers of this package apply it to every field.
func Redact(text string) string {
	if strings.Contains(text, ".") {
		text = webToken.ReplaceAllStringFunc(text, Alias)
	}
	if strings.ContainsAny(text, "@= ") {
		for _, form := range labelled {
			text = form.ReplaceAllString(text, "${1}"+blank+"${2}")
		}
	}
	return text
}

// HasWebToken reports whether a text contains a JWT.
func HasWebToken(text string) bool {
	return strings.Contains(text, ".") && wholeWebToken.MatchString(text)
}

// Without hides known secrets in a text, such as a server's answer. It also finds them quoted, or
// escaped for a URL.
func Without(text string, secrets ...string) string {
	for _, secret := range secrets {
		if len(secret) < ShortestSecret {
			continue
		}
		quoted := strconv.Quote(secret)
		for _, form := range []string{secret, quoted[1 : len(quoted)-1], url.QueryEscape(secret)} {
			text = strings.ReplaceAll(text, form, blank)
		}
	}
	return text
}

// LooksRandom reports whether a name could be a generated token. It could if it has a long run of
// letters and digits, or changes often between digits, small letters and capitals.
func LooksRandom(name string) bool {
	const longRun, manyChanges = 20, 5
	run := 0
	changes := 0
	last := ' '
	for _, r := range name {
		switch {
		case r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r):
			run = -1
		case run > 0 && (unicode.IsDigit(r) != unicode.IsDigit(last) || unicode.IsUpper(r) && unicode.IsLower(last)):
			changes++
		}
		run, last = run+1, r
		if run == longRun {
			return true
		}
	}
	return len(name) >= ShortestToken && changes >= manyChanges
}

// HideRandom returns an alias for a name that could be a generated token. Other names, and aliases,
// are returned unchanged.
func HideRandom(name string) string {
	if LooksRandom(name) && !strings.HasPrefix(name, aliasPrefix) {
		return Alias(name)
	}
	return name
}

// RedactField hides credentials (see Redact) and the given secrets (see Without) in a field's text.
// If there are none, it returns the field itself.
func RedactField(f zapcore.Field, secrets ...string) zapcore.Field {
	var text string
	switch f.Type {
	case zapcore.StringType:
		text = f.String
	case zapcore.ErrorType, zapcore.ByteStringType, zapcore.StringerType,
		zapcore.ArrayMarshalerType, zapcore.ObjectMarshalerType,
		zapcore.ReflectType:
		text = fmt.Sprint(value(f))
	default:
		return f
	}
	if clean := Without(Redact(text), secrets...); clean != text {
		return zap.String(f.Key, clean)
	}
	return f
}
