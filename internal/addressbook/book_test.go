package addressbook

import (
	"errors"
	"fmt"
	"testing"
)

func TestAddressesThatOthersCannotReach(t *testing.T) {
	lookup := func(host string) error {
		if host == "gone" {
			return errors.New("no such host")
		}
		return nil
	}
	for _, test := range []struct {
		addrs []string
		want  []int
	}{
		{[]string{"127.0.0.1:1", "[::1]:2"}, nil},
		{[]string{"127.0.0.1:1", "192.0.2.1:1"}, []int{0}},
		{[]string{"0.0.0.0:1", "[::]:1", "here:1", "gone:1", "192.0.2.1:1"}, []int{0, 1, 3}},
	} {
		book, _, err := Generate(test.addrs)
		if err != nil {
			t.Fatal(err)
		}
		var got []int
		for _, doubt := range book.Unreachable(lookup) {
			if about, ok := errors.AsType[*memberError](doubt); ok {
				got = append(got, about.index)
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(test.want) {
			t.Errorf("%v: got %v, want %v", test.addrs, got, test.want)
		}
	}
}
