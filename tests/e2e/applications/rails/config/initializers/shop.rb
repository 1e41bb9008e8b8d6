Rails.application.configure do
  config.action_mailbox.ingress = :mailgun
  config.force_ssl = true if ENV["FORCE_SSL"]
  config.hosts << ENV["ALLOWED_HOST"] if ENV["ALLOWED_HOST"]
end

# A mail counts once Action Mailbox has stored it. Its mailbox runs later, in a job that a restart may lose in development.
ActiveSupport.on_load(:action_mailbox_inbound_email) do
  after_create_commit { Shop.process(message_id.split("@").first) }
end
