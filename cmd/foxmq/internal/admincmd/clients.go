package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/trace"
)

type clientList = inspect.List[inspect.Client]

// clientOrders has the API's parameters for each value of --sort.
var clientOrders = map[string]listOrder{
	"client":    {"clientid", "asc"},
	"connected": {"connected_at", "desc"},
	"backlog":   {"mqueue_len", "desc"},
	"received":  {"recv_msg", "desc"},
	"sent":      {"send_msg", "desc"},
}

// protocolNames has the version of MQTT for each protocol level.
var protocolNames = map[int]string{3: "3.1", 4: "3.1.1", 5: "5"}

const clientsLong = `List the clients that are connected to any node of the cluster. A client must meet all given
filters. foxmq session list shows the sessions of disconnected clients.

BACKLOG counts the messages that wait to be sent to a client. RECEIVED and SENT count the messages
from it and to it since it connected.

For a follower's client, the address, listener, version of MQTT, time of connection and counters
appear only if --node or --client selects it.`

// NewClients returns the command foxmq clients.
func NewClients() *cobra.Command {
	cmd := cmdline.NewCommand("clients", "List the clients that are connected")
	cmd.Long = clientsLong

	readFilter := bindClientFilter(cmd)
	sort := cmd.Flags().String("sort", "client",
		"the `order`: client, connected (the newest first), or backlog, received or sent (the largest first)")
	readPaging := bindPaging(cmd, "clients")

	fetch := func(node *apiclient.Client, ctx context.Context) (apiclient.Raw[clientList], error) {
		query, err := readFilter()
		if err != nil {
			return nil, err
		}
		by, known := clientOrders[*sort]
		if !known {
			return nil, exit.Usagef("--sort: want client, connected, backlog, received or sent")
		}

		query.Sort = by.sort
		query.Paging = readPaging(by)
		return node.Clients(ctx, query)
	}
	return remote.ListCommand(cmd, "show them as JSON", fetch, writeClients)
}

// bindClientFilter adds the flags that select clients, and returns a function that reads them.
func bindClientFilter(cmd *cobra.Command) func() (*inspect.ClientQuery, error) {
	flags := cmd.Flags()
	id := flags.String("client", "", "only the client with this `id`")
	part := flags.String("contains", "", "only client ids that contain this `text`")
	user := flags.String("user", "", "only clients of the user with this `name`")
	address := flags.String("address", "", "only clients from this `address`, or from a network such as 192.0.2.0/24")
	node := flags.Int("node", 0, "only clients of the member or follower with this `number`")

	return func() (*inspect.ClientQuery, error) {
		if err := refuseEmpty(flags, "client", "contains", "user", "address"); err != nil {
			return nil, err
		}
		if *address != "" && !trace.Network(*address).IsValid() {
			return nil, exit.Usagef("--address: want an IP address, or a network such as 192.0.2.0/24")
		}
		if *node < 0 || *node > math.MaxUint16 {
			return nil, exit.Usagef("--node: want a number from 0 to %d", math.MaxUint16)
		}

		query := &inspect.ClientQuery{ConnState: "connected", LikeClientID: *part}
		query.IPAddress = *address
		if flags.Changed("client") {
			query.ClientID = id
		}
		if flags.Changed("user") {
			query.Username = user
		}
		if flags.Changed("node") {
			query.Node = node
		}
		return query, nil
	}
}

func writeClients(cmd *cobra.Command, list *clientList) error {
	t := output.NewTable(cmd.OutOrStdout(),
		"CLIENT\tUSER\tNODE\tADDRESS\tMQTT\tCONNECTED\tSUBSCRIPTIONS\tBACKLOG\tRECEIVED\tSENT\tLISTENER")
	for _, c := range list.Data {
		fmt.Fprintf(t, "%s\t%s\t%d\t", output.Printable(c.ClientID), output.Printable(cmp.Or(c.Username, "-")), c.Node)

		// The node was not asked, or did not answer. A zero would look like a fact.
		if c.ConnectedAt.IsZero() {
			fmt.Fprint(t, "-\t-\t-\t-\t-\t-\t-\t-\n")
			continue
		}

		address := "-" // on a Unix socket, or within the node's process
		if c.IPAddress != "" {
			address = net.JoinHostPort(c.IPAddress, strconv.Itoa(int(c.Port)))
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%d\t%d\t%d\t%s\n",
			output.Printable(address), cmp.Or(protocolNames[c.ProtoVer], "-"), c.ConnectedAt.Format(time.RFC3339),
			c.Subscriptions, c.Queued, c.Received, c.Sent, output.Printable(cmp.Or(c.Listener, "-")))
	}
	if err := t.Flush(); err != nil {
		return err
	}

	warnOfMissingClients(cmd, &list.Meta)
	warnOfNextPage(cmd, list)
	return nil
}

// warnOfMissingClients names the nodes whose clients lack details, and may have escaped a filter.
func warnOfMissingClients(cmd *cobra.Command, meta *inspect.Meta) {
	for _, node := range meta.Silent {
		output.Warn(cmd.ErrOrStderr(), fmt.Sprintf(
			"node %d did not answer, so its clients lack details or are missing: %s",
			node.Node, output.EscapeControls(node.Reason)))
	}

	if meta.Unasked > 0 {
		output.Warn(cmd.ErrOrStderr(), fmt.Sprintf("clients on nodes that were not asked, such as followers: %d; "+
			"add --client ID or --node NUMBER to see their details, or to match them with --address", meta.Unasked))
	}
}
