// Driver makes the scenarios' calls in Go, as driver.py and driver.js do in the other languages. It
// uses only the public client, so that it can be built with that of an earlier release.
// behaviour_driver_test.go describes the protocol.
package main

import (
	"encoding/json"
	"log"
	"os"
)

func main() {
	d := &driver{handles: map[string]any{}}
	requests, results := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)

	for requests.More() {
		var r request
		if err := requests.Decode(&r); err != nil {
			log.Fatal(err)
		}
		if err := results.Encode(d.do(r)); err != nil {
			log.Fatal(err)
		}
	}
}

type request struct {
	Handle string `json:"handle"`
	Call   string `json:"call"`
	Keep   string `json:"keep"`
	values
}

// values are the arguments or the result of a call.
type values struct {
	Words  [][]byte          `json:"words"`
	Fields map[string][]byte `json:"fields"`
}

func (v values) word(i int) string { return string(v.Words[i]) }

func (v values) field(name string) string { return string(v.Fields[name]) }

func words(texts ...string) (v values) {
	for _, text := range texts {
		v.Words = append(v.Words, []byte(text))
	}
	return v
}
