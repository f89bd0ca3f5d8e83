package sources

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// query is an SQL query from the settings. A client's input is bound to its parameters, and never becomes part of its text.
type query struct {
	key        string // the setting that it comes from
	text       string
	parameters []template
	columns    []string // the allowed columns; the first is required
}

var (
	userColumns   = []string{"password_hash", "salt", "is_superuser", "allow", "username"}
	rightsColumns = []string{"topic", "permission", "action", "qos", "retain", "access"}
)

// query reads a query with placeholders.
func (t *table) query(key, text string, parameter func(n int) string, columns []string) (*query, error) {
	if err := template(text).check(); err != nil {
		return nil, t.fail(key, "%w", err)
	}
	for _, at := range placeholder.FindAllStringIndex(text, -1) {
		if strings.Count(text[:at[0]], "'")%2 == 1 {
			return nil, t.fail(key, "write %s without quotes: it is not a part of the text", text[at[0]:at[1]])
		}
	}
	q := &query{key: key, columns: columns}
	q.text = placeholder.ReplaceAllStringFunc(text, func(name string) string {
		q.parameters = append(q.parameters, template(name))
		return parameter(len(q.parameters))
	})
	switch {
	case len(q.parameters) == 0:
		return nil, t.fail(key, "the query has no placeholder such as ${username}, and would be the same for every client")
	case slices.Contains(q.parameters, "${password}"):
		return nil, t.fail(key, "the password stays here; select password_hash, which it is compared with")
	}
	return q, nil
}

// run returns the rows of the result.
func (q *query) run(ctx context.Context, conn *sql.Conn, l *Login) (all []fields, err error) {
	values := make([]any, len(q.parameters))
	for i, p := range q.parameters {
		values[i] = p.fill(l)
	}
	rows, err := conn.QueryContext(ctx, q.text, values...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	if err := q.check(columns); err != nil {
		return nil, err
	}
	size := 0
	cells, into := make([]sql.NullString, len(columns)), make([]any, len(columns))
	for i := range cells {
		into[i] = &cells[i]
	}
	for rows.Next() {
		if err := rows.Scan(into...); err != nil {
			return nil, err
		}
		row := fields{}
		for i, name := range columns {
			row[name] = cells[i].String
			size += len(cells[i].String)
		}
		if all = append(all, row); size > maxAnswer {
			return nil, errTooLong
		}
	}
	return all, rows.Err()
}

// check validates the column names of the result, and converts them to lower case.
func (q *query) check(columns []string) error {
	for i := range columns {
		if columns[i] = strings.ToLower(columns[i]); !slices.Contains(q.columns, columns[i]) {
			return fmt.Errorf("the result has a column %s; there may be %s", columns[i], strings.Join(q.columns, ", "))
		}
	}
	if !slices.Contains(columns, q.columns[0]) {
		return fmt.Errorf("the result has no column %s", q.columns[0])
	}
	return nil
}
