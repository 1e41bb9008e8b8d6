push: {allow_destinations: [loopback]}
