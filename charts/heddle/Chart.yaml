apiVersion: v2
name: heddle
description: The peers, orderers and CA of one organization in a Heddle network
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: '>=1.27.0-0'
