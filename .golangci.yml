# golangci-lint v2; run by `make check`.
version: "2"
linters:
  default: none
  enable:
    - errcheck
    - errorlint
    - govet
    - ineffassign
    - lll
    - misspell
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
    - usestdlibvars
    - wastedassign
    - whitespace
  settings:
    errcheck:
      exclude-functions:
        - (io.Closer).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (net.PacketConn).Close
        - (*net.UDPConn).Close
        - (*os.File).Close
        - (*database/sql.Conn).Close
        - (*database/sql.Rows).Close
        - (*net.TCPConn).Close
        - (net.Conn).SetReadDeadline
        - (net.Conn).SetWriteDeadline
        - fmt.Fprintf
        - fmt.Fprintln
        - fmt.Fprint
    lll:
      line-length: 120
      tab-width: 4
    misspell:
      ignore-rules: [mosquitto]
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: error-naming
        - name: error-strings
        - name: exported
        - name: package-comments
        - name: receiver-naming
        - name: superfluous-else
        - name: unreachable-code
        - name: var-naming
  exclusions:
    rules:
      - path: _test\.go
        linters: [errcheck]
      # A struct tag cannot be broken.
      - linters: [lll]
        source: '^\s*\w+ +[^`]+ `\w+:"[^`]*"`$'
      # A single string stays whole, so that a search finds the message.
      - linters: [lll]
        source: '^\s*((const |var )?[\w.]+ *(:|=|:=|\+=) +|return )?("([^"\\]|\\.)*"|`[^`]*`)[ +,)]*$'
formatters:
  enable:
    - gofumpt
