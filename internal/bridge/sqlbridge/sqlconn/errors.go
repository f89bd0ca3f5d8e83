//go:build !foxmq_light

package sqlconn

import (
	"errors"
	"fmt"
)

// fault is the kind of an error that the server has answered with. Its text has cause and remedy.
type fault string

// Only badRow makes a dead letter. The others concern every row, so the bridge waits.
const (
	otherFault  fault = "the database reports an error"
	badRow      fault = "the database does not take this row"
	badLogin    fault = "the database refuses the login; check username, password, database and tls"
	noPrivilege fault = "the user lacks a privilege; grant those in docs/reference/bridges.md#sql"
	wrongTable  fault = "the table is not as in docs/reference/bridges.md#sql; correct it, or set another table"
	noPartition fault = "the table has no partition for a row; add one"
	noNumbers   fault = "a column that counts the rows has reached its maximum; make it a bigint"
	readOnly    fault = "the database is read-only; set server to the primary"
	noSpace     fault = "the database is out of space; free some"
)

// serverError is an error that the server has answered with.
type serverError struct {
	fault   fault
	code    string
	message string
}

// Error puts the server's words last and in quotes. They may repeat a payload, and bridge.Redact
// cuts them off there.
func (e *serverError) Error() string { return fmt.Sprintf(`%s (%s): "%s"`, e.fault, e.code, e.message) }

func hasFault(err error, f fault) bool {
	answer, ok := errors.AsType[*serverError](err)
	return ok && answer.fault == f
}

func blamesRow(err error) bool { return hasFault(err, badRow) }
