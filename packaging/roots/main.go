// Roots prints the public certificate authorities for the container image, in PEM form. They are
// Mozilla's, as the Go project publishes them, so the image does not depend on the machine that
// builds it. To update them:
//
//	go get -C packaging golang.org/x/crypto/x509roots/fallback@latest
package main

import (
	"encoding/pem"
	"log"
	"os"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

func main() {
	for root := range bundle.Roots() {
		if root.Constraint != nil { // trusted only up to a date, which a PEM file cannot express
			continue
		}
		if err := pem.Encode(os.Stdout, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}); err != nil {
			log.Fatal(err)
		}
	}
}
