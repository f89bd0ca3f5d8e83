// Package cli is what the commands that are MQTT clients share: the flags that say how to reach a server, MQTT 5 properties on
// the command line, and the ways to print a message. Options and formats are those of Mosquitto's clients where those have them.
package cli
