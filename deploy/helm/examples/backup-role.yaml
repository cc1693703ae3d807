# Backups to S3 without long-lived keys. The schedulers get a service account of their own, such as postrider-scheduler.
# With IAM roles for service accounts, let the role trust system:serviceaccount:NAMESPACE:postrider-scheduler.
# With EKS Pod Identity, associate the role with that account, and leave the annotation out.
backup:
  to: s3://mail-backups/postrider
  s3:
    region: eu-central-1
    serviceAccount:
      create: true
      annotations:
        eks.amazonaws.com/role-arn: arn:aws:iam::111122223333:role/mail-backups
