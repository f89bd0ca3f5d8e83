package speed

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/internal/client/bench"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// bareLink is one stream between two hosts, without a broker or clients. It bounds what brokers can
// do: FoxMQ's nodes use QUIC, and the servers of NATS plain TCP.
type bareLink struct {
	quic             bool
	sender, receiver host
}

func (l *lan) bareLinks() []target {
	start := func(overQUIC bool) func(*testing.T, link) broker {
		return func(t *testing.T, between link) broker {
			self, err := os.Executable()
			check(t, err)
			hosts := l.hosts(t, self, 2, between)
			return broker{bare: &bareLink{overQUIC, hosts[0], hosts[1]}}
		}
	}
	return []target{{"quic", "one QUIC stream", "none", start(true)}, {"tcp", "plain TCP", "none", start(false)}}
}

var bareTrials = []trial{
	fullLinkTrial("link", near),
	lightLinkTrial("link-light", near),
	fullLinkTrial("link-5ms", distant),
	lightLinkTrial("link-5ms-light", distant),
}

func fullLinkTrial(name string, between link) trial {
	return trial{name: name, link: between, run: bareEnd{Size: 64 << 10}.measure, rows: []row{
		{between.title() + "writes of 64 KiB", bandwidth, nil},
		{"… cores of both ends", clusterCores, nil},
	}}
}

func lightLinkTrial(name string, between link) trial {
	return trial{name: name, link: between, run: bareEnd{Size: 256, Every: time.Millisecond}.measure, rows: []row{
		{between.title() + "1,000 writes of 256 B a second: p50", p50, nil},
		{"… cores of both ends", clusterCores, nil},
	}}
}

// bareVariable is the environment variable that makes the test program run as one end of a bare
// link, and holds its settings.
const bareVariable = "SPEED_BARE"

// bareEnd has the settings of one end.
type bareEnd struct {
	QUIC   bool
	Local  string // its own address
	Remote string // where it sends to; "": it receives

	Size             int           // of each write
	Every            time.Duration // between two writes; 0: no limit
	Warmup, Duration time.Duration
}

// bareReport is what the receiver prints: an empty one when it listens, and one each after the
// warm-up and the measurement.
type bareReport struct{ BytesPerSecond, MedianSeconds float64 }

// measure makes one run.
func (e bareEnd) measure(t *testing.T, b broker) (s sample) {
	e.QUIC = b.bare.quic
	e.Warmup, e.Duration = *warmup, *duration
	e.Local = b.bare.receiver.forPeers + ":19793"
	receiver, reports := e.start(t, b.bare.receiver)
	var r bareReport
	check(t, reports.Decode(&r))

	e.Remote = e.Local
	e.Local = b.bare.sender.forPeers + ":19793"
	sender, _ := e.start(t, b.bare.sender)
	check(t, reports.Decode(&r))

	began, before := time.Now(), bench.CPUTime(sender, receiver)
	check(t, reports.Decode(&r))
	used := bench.CPUTime(sender, receiver) - before

	s.add(bandwidth, r.BytesPerSecond)
	s.add(p50, r.MedianSeconds)
	s.add(clusterCores, used.Seconds()/time.Since(began).Seconds())
	return s
}

// start runs the end on a host until the test ends, or has taken a minute too long.
func (e bareEnd) start(t *testing.T, h host) (pid int, reports *json.Decoder) {
	settings, err := json.Marshal(e)
	check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), e.Warmup+e.Duration+time.Minute)
	t.Cleanup(cancel)

	cmd := exec.CommandContext(ctx, h.program)
	cmd.Env = append(os.Environ(), bareVariable+"="+string(settings))
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	return cmd.Process.Pid, json.NewDecoder(out)
}

// runBareEnd is the process of one end. It runs until it is killed or the link breaks.
func runBareEnd(settings string) error {
	var e bareEnd
	if err := json.Unmarshal([]byte(settings), &e); err != nil {
		return err
	}

	connect := e.connectTCP
	if e.QUIC {
		connect = e.connectQUIC
	}
	stream, err := connect()
	if err != nil {
		return err
	}
	if e.Remote != "" {
		return e.send(stream)
	}
	return e.receive(stream)
}

func (r bareReport) print() { json.NewEncoder(os.Stdout).Encode(r) }

// send writes blocks that begin with the time. All hosts have the same clock.
func (e bareEnd) send(stream io.Writer) error {
	block := make([]byte, e.Size)
	for due := time.Now(); ; due = due.Add(e.Every) {
		time.Sleep(time.Until(due))
		binary.BigEndian.PutUint64(block, uint64(time.Now().UnixNano()))
		if _, err := stream.Write(block); err != nil {
			return err
		}
	}
}

func (e bareEnd) receive(stream io.Reader) error {
	block := make([]byte, e.Size)
	for span := e.Warmup; ; span = e.Duration {
		var delays []float64
		began := time.Now()
		for time.Since(began) < span {
			if _, err := io.ReadFull(stream, block); err != nil {
				return err
			}
			sent := time.Unix(0, int64(binary.BigEndian.Uint64(block)))
			delays = append(delays, time.Since(sent).Seconds())
		}
		bareReport{float64(len(delays)*e.Size) / time.Since(began).Seconds(), median(delays)}.print()
	}
}

func (e bareEnd) connectTCP() (io.ReadWriter, error) {
	if e.Remote != "" {
		return net.Dial("tcp", e.Remote)
	}

	listener, err := net.Listen("tcp", e.Local)
	if err != nil {
		return nil, err
	}
	bareReport{}.print()
	return listener.Accept()
}

// connectQUIC uses the socket and the windows that nodes have.
func (e bareEnd) connectQUIC() (io.ReadWriter, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	cert, err := tlsutil.Certificate(key, "bare")
	if err != nil {
		return nil, err
	}
	udp, err := net.ListenPacket("udp", e.Local)
	if err != nil {
		return nil, err
	}

	socket.SilenceBufferWarning()
	ctx := context.Background()
	transport := &quic.Transport{Conn: socket.Offload(udp, func(*net.UDPAddr, int) bool { return false })}
	secure := tlsutil.Mutual(cert, []string{"bare"}, func(tlsutil.Peer) error { return nil })
	config := &quic.Config{
		InitialStreamReceiveWindow:     2 << 20,
		MaxStreamReceiveWindow:         4 << 20,
		InitialConnectionReceiveWindow: 16 << 20,
	}

	if e.Remote != "" {
		conn, err := transport.Dial(ctx, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(e.Remote)), secure, config)
		if err != nil {
			return nil, err
		}
		return conn.OpenStream()
	}

	listener, err := transport.Listen(secure, config)
	if err != nil {
		return nil, err
	}
	bareReport{}.print()
	conn, err := listener.Accept(ctx)
	if err != nil {
		return nil, err
	}
	return conn.AcceptStream(ctx)
}
