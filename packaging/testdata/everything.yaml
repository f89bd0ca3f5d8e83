members: 7
image: our/foxmq:1
imagePullSecrets: [{name: registry}]
storage: {size: 1Ti, className: fast}
keys: {image: "our/kubectl:1"}
tls: {secretName: certificate, only: true}
files: {foxmq: "# settings", users: "# users", permissions: "# permissions", tokens: "# tokens", bridges: "# bridges"}
secrets: {files: logins, authorities: roots}
prometheus: {enabled: true, labels: {release: monitoring}, tlsConfig: {serverName: mqtt.example.org}}
service: {type: LoadBalancer, annotations: {pool: public}}
resources: {limits: {memory: 1Gi}}
nodeSelector: {disk: ssd}
tolerations: [{operator: Exists}]
