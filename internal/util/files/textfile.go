package files

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"
)

// byteOrderMark starts some UTF-8 files.
var byteOrderMark = []byte("\uFEFF")

var errUTF16 = errors.New("the file is in UTF-16; save it as UTF-8")

var errBinary = errors.New("the file is not text; keys and certificates must be in PEM form")

// ReadText reads a UTF-8 text file within SettingsLimit.
func ReadText(path string) ([]byte, error) { return Settings.Read(path) }

// Read returns a UTF-8 text file without its byte-order mark. Another encoding is an error that names the file.
func (l Limit) Read(path string) ([]byte, error) {
	text, err := l.read(path)
	if err != nil {
		return nil, err
	}
	for rest := text; len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		if r == utf8.RuneError && size == 1 {
			line := 1 + bytes.Count(text[:len(text)-len(rest)], []byte{'\n'})
			return nil, fmt.Errorf("%s:%d: byte %#x is not UTF-8; save the file as UTF-8", path, line, rest[0])
		}
		rest = rest[size:]
	}
	return text, nil
}

// read returns a file without its byte-order mark, and refuses UTF-16 and binary data.
func (l Limit) read(path string) ([]byte, error) {
	data, err := l.ReadBytes(path)
	switch {
	case err != nil:
		return nil, err
	case isUTF16(data):
		return nil, fmt.Errorf("%s: %w", path, errUTF16)
	case bytes.IndexByte(data, 0) >= 0:
		return nil, fmt.Errorf("%s: %w", path, errBinary)
	}
	return bytes.TrimPrefix(data, byteOrderMark), nil
}

// isUTF16 detects UTF-16 by its byte-order mark, or by the zero byte of a first ASCII character.
func isUTF16(data []byte) bool {
	return bytes.HasPrefix(data, []byte{0xFF, 0xFE}) || bytes.HasPrefix(data, []byte{0xFE, 0xFF}) ||
		len(data) > 1 && (data[0] == 0) != (data[1] == 0)
}
