package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/node/backup"
)

// describeBackup says in a line what is in a backup.
func describeBackup(b *backup.File) string {
	return fmt.Sprintf("%d records, index %d, of %s", b.Records, b.Index, b.Time.UTC().Format(time.RFC3339))
}

// describeSaved says what a backup holds beside the state, and what it leaves out.
func describeSaved(w io.Writer, c *history.Contents) {
	describeBacklogs(w, c, "")
	if c.Whole {
		describeHistory(w, c)
	} else {
		fmt.Fprintln(w, "left out: the history, if the node keeps one; foxmq backup --history includes it")
	}
	fmt.Fprintln(w, "left out: keys, users.toml, secrets and settings; keep the configuration directories")
}

// describeRestored says what history a data directory has got, and what it lacks.
func describeRestored(w io.Writer, c *history.Contents) {
	describeBacklogs(w, c, "; it is skipped unless another member has it")
	describeHistory(w, c)
	if len(c.Dropped) > 0 {
		fmt.Fprintf(w, "left out: history on the disk that is later or not provably of this stream, indexes %s\n", listRanges(c.Dropped))
	}
	if len(c.Erased) > 0 {
		fmt.Fprintf(w, "left out: payloads erased on this disk, at indexes %s; repeat foxmq history erase for them\n", listSome(c.Erased))
	}
}

func describeHistory(w io.Writer, c *history.Contents) {
	if len(c.Ranges) == 0 {
		fmt.Fprintln(w, "history: none")
	} else {
		fmt.Fprintln(w, "history: indexes", listRanges(c.Ranges))
	}
}

// describeBacklogs says for each bridge whether the history has its backlog. Consequence ends the line of one that it lacks.
func describeBacklogs(w io.Writer, c *history.Contents, consequence string) {
	for _, b := range c.Bridges.All {
		if !b.Sends || b.Place > c.Index {
			continue
		}
		backlog := history.Range{First: b.Place, Last: c.Index}
		if missing := c.Missing(backlog); len(missing) > 0 {
			fmt.Fprintf(w, "left out: backlog of bridge %s, indexes %s%s\n", b.Name, listRanges(missing), consequence)
		} else {
			fmt.Fprintf(w, "backlog of bridge %s: indexes %s\n", b.Name, listRanges([]history.Range{backlog}))
		}
	}
}

func listRanges(ranges []history.Range) string {
	texts := make([]string, len(ranges))
	for i, r := range ranges {
		texts[i] = fmt.Sprintf("%d to %d", r.First, r.Last)
	}
	return listSome(texts)
}

// listSome lists the first twenty items, and counts the others.
func listSome[T any](items []T) string {
	var texts []string
	for _, item := range items[:min(len(items), 20)] {
		texts = append(texts, fmt.Sprint(item))
	}
	if more := len(items) - len(texts); more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(texts, ", ")
}
