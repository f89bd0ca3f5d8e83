package files

import (
	"encoding/pem"
	"fmt"
	"strings"
)

// ReadPEM reads a file of keys and certificates, whose comments may be in any encoding. An encrypted key is an error.
func ReadPEM(path string) ([]byte, error) {
	data, err := Settings.read(path)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED") {
			return nil, fmt.Errorf("%s: the key is encrypted; `openssl pkey -in %[1]s -out FILE` writes it without a passphrase", path)
		}
	}
	return data, nil
}
