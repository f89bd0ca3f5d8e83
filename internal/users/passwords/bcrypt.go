package passwords

import (
	"errors"
	"fmt"

	"golang.org/x/crypto/bcrypt"
)

// maxBcryptCost is a few seconds.
const maxBcryptCost = 15

func parseBcrypt(text, rest string) (*Hash, error) {
	cost, err := bcrypt.Cost([]byte(text))
	switch {
	case err != nil || len(text) != 60 || rest[2] != '$':
		return nil, errors.New("not a bcrypt hash of the form $2b$cost$…")
	case cost > maxBcryptCost:
		return nil, fmt.Errorf("the bcrypt hash's cost %d is over the limit of %d", cost, maxBcryptCost)
	}
	return &Hash{text: text, check: func(password []byte) bool {
		return bcrypt.CompareHashAndPassword([]byte(text), password) == nil
	}}, nil
}
