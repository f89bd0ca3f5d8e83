package clientcmd

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/cli"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/history/receipt"
	"github.com/foxmq/foxmq/internal/util/hint"
)

const receiptLong = `Get and verify proofs that a supermajority of the members signed a message's position in the order.

A node with --keep-stream gives a receipt to the message's publisher and to clients that may read
its topic. foxmq pub and sub print a message's index with --order. Verifying needs only the address
book.`

// NewReceipt returns the command foxmq receipt.
func NewReceipt() *cobra.Command {
	group := cmdline.NewGroup("receipt", "Get and verify proofs of a message's position in the order",
		newReceiptGet(), newReceiptVerify())
	group.Long = receiptLong
	return group
}

func newReceiptGet() *cobra.Command {
	var connection cli.Connection
	var o struct {
		Output   string        `flag:"output" short:"o" help:"file to write (default the standard output)"`
		Detached bool          `flag:"detached" help:"leave the payload out of the receipt; foxmq receipt verify then needs --payload"`
		Timeout  time.Duration `flag:"timeout" short:"W" default:"30s" from:"1ms" to:"3650d" help:"how long to wait before exiting with code 27"`
	}
	cmd := &cobra.Command{Use: "get INDEX[.NUMBER]", Short: "Get the receipt for the message at an index"}
	config.Bind(cmd.Flags(), &o)
	return withConnection(cmd, &connection, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		q, err := receipt.ParseTopic(receipt.Topics + strings.Join(args, " "))
		if err != nil {
			return exit.Usagef("want one position as foxmq sub --order prints it, such as 4711 or 4711.2")
		}
		if o.Output == "" && output.IsTerminal(cmd.OutOrStdout()) {
			return exit.Usagef("a receipt is binary: name a file with --output")
		}
		config, err := dialConfig(cmd, &connection, false)
		if err != nil {
			return err
		}
		ctx, cancel := withTimeout(ctx, o.Timeout, "no receipt within")
		defer cancel()
		q.Detached = o.Detached
		encoded, err := client.Fetch(ctx, config, q.Topic())
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			return connection.Explain(err)
		case o.Output != "" && o.Output != "-":
			return os.WriteFile(o.Output, encoded, 0o600)
		}
		_, err = cmd.OutOrStdout().Write(encoded)
		return err
	})
}

type verifySettings struct {
	Book    string `flag:"address-book" default:"foxmq.d/address-book.toml" help:"file with the keys of the members"`
	Payload string `flag:"payload" help:"file with the message's payload, for a detached receipt"`
	JSON    bool   `flag:"json" help:"print JSON, with the payload in base64"`
}

func newReceiptVerify() *cobra.Command {
	var o verifySettings
	cmd := cmdline.NewCommand("verify FILE",
		"Verify a receipt offline and print what it proves; FILE - reads standard input")
	cmd.RunE = o.verify
	config.Bind(cmd.Flags(), &o)
	return cmd
}

func (s *verifySettings) verify(cmd *cobra.Command, args []string) error {
	book, err := addressbook.Load(s.Book)
	if err != nil {
		return hint.On(err, fs.ErrNotExist,
			"name the cluster's address book with --address-book; a node that runs alone has alone/address-book.toml in its data directory")
	}
	encoded, err := readReceiptInput(cmd.InOrStdin(), args[0])
	var payload []byte
	if err == nil && s.Payload != "" {
		payload, err = readReceiptInput(cmd.InOrStdin(), s.Payload)
	}
	if err != nil {
		return err
	}
	p, err := receipt.Verify(encoded, payload, book)
	if err != nil {
		return hint.On(err, receipt.ErrDetached, "name a file with the payload by --payload")
	}
	return s.print(cmd.OutOrStdout(), p)
}

// readReceiptInput reads a receipt or a payload. It stops one byte past the size limit, so that
// oversized input fails verification.
func readReceiptInput(stdin io.Reader, path string) ([]byte, error) {
	in, err := cmdline.OpenInput(stdin, path)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return io.ReadAll(io.LimitReader(in, receipt.MaxSize+1))
}

// timeLayout is the layout of a message's consensus time.
const timeLayout = "2006-01-02T15:04:05.000000000Z"

// provenText is the output format of receipt verify. It quotes the text that clients control, so
// that they cannot forge output lines.
const provenText = `valid: signed by members %v of the %d in list %d
index:    %d, number %d
time:     %s
topic:    %q
client:   %q, user %q, at member %d
payload:  %.1024q (%d bytes)
`

func (s *verifySettings) print(w io.Writer, p *receipt.Proven) error {
	m, at := p.Message(), time.Unix(0, p.Entry.Time).UTC().Format(timeLayout)
	if s.JSON {
		return json.NewEncoder(w).Encode(map[string]any{
			"index":     p.Index,
			"number":    m.Number,
			"time":      at,
			"event":     hex.EncodeToString(p.Entry.Event[:]),
			"topic":     m.Topic,
			"qos":       m.QoS,
			"retain":    m.Retain,
			"payload":   append([]byte{}, m.Payload...),
			"client_id": m.ClientID,
			"user":      m.User,
			"node":      m.Node,
			"list":      p.List.Number,
			"signers":   p.Signers,
		})
	}
	_, err := fmt.Fprintf(w, provenText, p.Signers, p.List.Size(), p.List.Number,
		p.Index, m.Number, at, m.Topic, m.ClientID, m.User, m.Node,
		m.Payload, len(m.Payload))
	return err
}
