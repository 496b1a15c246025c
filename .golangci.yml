version: "2"

run:
  timeout: 10m
  tests: true

linters:
  default: none
  enable:
    - bodyclose
    - durationcheck
    - errcheck
    - errorlint
    - exhaustive
    - gosec
    - govet
    - ineffassign
    - misspell
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
  settings:
    errcheck:
      check-type-assertions: true
      exclude-functions:
        # What is lost when the terminal or the client has gone can't be told
        # to anybody.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    errorlint:
      errorf: true
      asserts: true
      comparison: true
    exhaustive:
      check:
        - switch
      # A default says that the rest was thought of.
      default-signifies-exhaustive: true
    gosec:
      excludes:
        # errcheck has these, with better exceptions.
        - G104
        # A goroutine that outlives the request that began it is often meant to.
        - G118
        # Opening a path that an operator gave is what the binary is for.
        - G304
        # Loses track of lengths that were compared before.
        - G602
    govet:
      enable:
        - nilness
        - unusedwrite
    nolintlint:
      require-explanation: true
      require-specific: true
      allow-unused: false
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments:
            - sayRepetitiveInsteadOfStutters
        - name: if-return
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
    staticcheck:
      checks:
        - all
        # Comments' form is revive's business.
        - -ST1000
        - -ST1020
        - -ST1021
        - -ST1022
        # De Morgan, and selectors of embedded fields: taste.
        - -QF1001
        - -QF1008
  exclusions:
    generated: strict
    warn-unused: false
    rules:
      # Tests: deferred closes, weak randomness with a printed seed, files of
      # their own temporary directory.
      - path: _test\.go
        linters:
          - errcheck
          - bodyclose
          - nolintlint
      - path: _test\.go
        linters:
          - gosec
        text: 'G1(01|02|12|14|15)|G20[1-4]|G30[1-7]|G40[1-4]|G70[0-9]'

formatters:
  enable:
    - gofmt
    # goimports would start a process for each file, and fail on a busy machine if that takes too long.
    - gci
  settings:
    gci:
      sections:
        - standard
        - default
        - prefix(github.com/treenode/treenode)

issues:
  # All of them, every time.
  max-issues-per-linter: 0
  max-same-issues: 0
