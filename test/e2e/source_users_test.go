package e2e

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestABanShutsOutTheUsersOfSources(t *testing.T) {
	t.Parallel()
	var removed atomic.Bool
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if removed.Swap(true) {
			w.WriteHeader(http.StatusNotFound)
		} else {
			w.WriteHeader(http.StatusNoContent)
		}
	}))
	defer service.Close()

	secret, file := strings.Repeat("s", 32), filepath.Join(t.TempDir(), "secret")
	replaceFile(t, file, secret)
	claims := jwt.MapClaims{"sub": "bearer", "exp": time.Now().Add(time.Hour).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
	kit.Must(t, err)

	const sources = "[[source]]\ntype = 'jwt'\nsecret = { file = %q }\n[[source]]\ntype = 'http'\nurl = %q"
	node := cluster.New(t, cluster.Config{Nodes: 1, Files: map[string]string{
		"foxmq.toml": fmt.Sprintf(sources, file, service.URL),
	}}).Nodes[0]

	for user, login := range map[string]mqtt.Connect{
		"listed": {Username: "listed", Password: []byte("password")},
		"bearer": {Username: "another name", Password: []byte(token)},
	} {
		login.Version, login.ClientID = mqtt.V5, "device"
		login.HasUsername, login.HasPassword = true, true
		kit.Connect(t, node.MQTT, login)
		device := kit.Connect(t, node.MQTT, login) // the service has forgotten its user by now

		operate(t, node, "ban", "add", "user", user)
		if p := device.MustNext(); !isDisconnect(p, mqtt.AdministrativeAction) {
			t.Errorf("%s gets %v, want to be closed", user, p)
		}

		conn, err := net.Dial("tcp", node.MQTT)
		kit.Must(t, err)
		defer conn.Close()

		again := kit.NewPeer(conn, mqtt.V5)
		kit.Must(t, again.Send(&login))
		answer, err := again.Next()
		if ack, ok := answer.(*mqtt.Connack); !ok || ack.Code != mqtt.Banned {
			t.Errorf("%s gets %v (%v), want to be refused", user, answer, err)
		}
	}
}
