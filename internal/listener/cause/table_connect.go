package cause

import "github.com/foxmq/foxmq/internal/mqtt"

// The broker refuses a CONNECT for these causes.
var (
	NoConnect = define(Cause{
		Name:   "no_connect",
		Text:   "it sends no complete CONNECT in time",
		Remedy: "check that the client speaks MQTT to this port; on a slow link, raise --connect-timeout",
	})
	NotMQTT = define(Cause{
		Name: "not_mqtt",
		Text: "its first bytes are not an MQTT CONNECT",
		Remedy: "use the port that fits the client's transport: TCP, TLS or WebSocket; behind a proxy that sends " +
			"PROXY headers, set --proxy-protocol",
	})
	Version = define(Cause{
		Name: "protocol_version", Code: mqtt.UnsupportedProtocolVersion,
		Text:   "it asks for an unknown version of MQTT",
		Remedy: "set the client to MQTT 3.1, 3.1.1 or 5",
	})
	ClientID = define(Cause{
		Name: "client_id_invalid", Code: mqtt.ClientIdentifierNotValid,
		Text:   "its client ID is empty or reserved",
		Remedy: "give the client an ID of its own; MQTT 3.1, and 3.1.1 without a clean session, need one",
	})
	ClientIDBound = define(Cause{
		Name: "client_id_bound", Code: mqtt.ClientIdentifierNotValid,
		Text:   "its client ID belongs to another user's session (--bind-client-ids)",
		Remedy: "give the client another ID, or remove that session",
	})
	Anonymous = define(Cause{
		Name: "anonymous", Code: mqtt.NotAuthorized,
		Text:   "it sends no user name",
		Remedy: "give the client a user (foxmq user add), or set --allow-anonymous-login",
	})
	BadLogin = define(Cause{
		Name: "bad_login", Code: mqtt.BadUserNameOrPassword,
		Text:   "its user name, password or token is not accepted",
		Remedy: "correct the client's password or renew its token; check that the user exists on this node",
	})
	LoginUnavailable = define(Cause{
		Name: "login_unavailable", Code: mqtt.ServerUnavailable,
		Text:   "its login could not be checked",
		Remedy: "check the user source or the login hook; if many clients log in at once, let them back off",
	})
	AuthMethod = define(Cause{
		Name: "auth_method", Code: mqtt.BadAuthenticationMethod,
		Text:   "its authentication method is unknown, or changes",
		Remedy: "use SCRAM-SHA-256, OAUTH2-JWT, or a password without a method",
	})
	Barred = define(Cause{
		Name: "access_denied", Code: mqtt.NotAuthorized,
		Text:   "an access rule or a revocation list keeps it out",
		Remedy: "change the access rules in users.toml, or give the client a certificate that is not revoked",
	})
	Banned = define(Cause{
		Name: "banned", Code: mqtt.Banned,
		Text:   "its client ID, user or address is banned",
		Remedy: "stop the client, or lift the ban, which foxmq ban list shows",
	})
	TrustConnect = define(Cause{
		Name: "trust_connect", Code: mqtt.NotAuthorized,
		Text:   "trust.toml does not allow its user on this node, its client ID (0x85) or its will",
		Remedy: "connect it to a node that may serve its user, under an ID of its own, or widen its scope",
	})
	WillDenied = define(Cause{
		Name: "will_denied", Code: mqtt.NotAuthorized,
		Text:   "its will is not permitted",
		Remedy: "permit the user to publish to the will's topic, change the will, or set --denied-publish=drop",
	})
	WillInvalid = define(Cause{
		Name: "will_invalid", Code: mqtt.TopicNameInvalid,
		Text:   "its will is not valid, or exceeds a limit",
		Remedy: "correct the will's topic, payload or instructions, or raise the limit",
	})
	NodeFull = define(Cause{
		Name:   "max_connections",
		Text:   "the node has reached its limit on connections",
		Remedy: "raise --max-connections, or add nodes",
	})
	ListenerFull = define(Cause{
		Name:   "listener_connections",
		Text:   "its listener has reached its limit on connections",
		Remedy: "raise max-connections in the [[listener]] table",
	})
	UserFull = define(Cause{
		Name: "user_connections", Code: mqtt.QuotaExceeded,
		Text: "its user has too many connections, or has reached a quota",
		Remedy: "raise --max-connections-per-user, the user's own limit or quota, or --max-connections; or give each " +
			"device a user",
	})
	ClusterFull = define(Cause{
		Name: "cluster_full", Code: mqtt.QuotaExceeded,
		Text:   "the cluster has no room for its connection, session or will",
		Remedy: "see foxmq limits and foxmq quota list; remove unused sessions, or raise the limit",
	})
	NotReady = define(Cause{
		Name: "node_not_ready", Code: mqtt.ServerUnavailable, Class: Temporary,
		Text:   "the node has not caught up, or takes no part in the cluster",
		Remedy: "see the node's other problems, and give the client the addresses of all nodes",
	})
	NotOrdered = define(Cause{
		Name: "connect_not_ordered", Code: mqtt.ServerUnavailable, Class: Temporary,
		Text:   "its CONNECT was not ordered in time",
		Remedy: "restore the quorum or reduce the load; on slow links between nodes, raise --connect-timeout",
	})
	Redirected = define(Cause{
		Name: "redirected", Code: mqtt.UseAnotherServer, Class: Temporary,
		Text:   "the node sends its clients to other nodes",
		Remedy: "give the client the addresses of all nodes, let the load balancer check /readyz, or end the drain",
	})
)
