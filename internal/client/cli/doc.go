// Package cli has what the MQTT client commands share: the flags that say how to reach a server, MQTT 5 properties on the command
// line, and the output formats. Options and formats follow Mosquitto's clients where possible.
package cli
