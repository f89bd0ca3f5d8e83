package store

import (
	"errors"
	"os"
)

// nameSpool is in the directory nameFetch, so that Purge removes a file that a crash has left.
const nameSpool = "spool"

// Spool calls use with an empty file, and removes the file afterwards. It is for data from a peer
// that is too large to wait in memory until it is checked. It must not run during an Import or
// another Spool.
func (s *Store) Spool(use func(*os.File) error) error {
	done := s.use()
	defer done()

	if err := os.MkdirAll(s.path(nameFetch), 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(s.path(nameFetch, nameSpool), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}

	err = use(file)
	return errors.Join(err, file.Close(), os.Remove(file.Name()))
}
