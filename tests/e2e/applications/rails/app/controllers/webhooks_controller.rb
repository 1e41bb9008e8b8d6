class WebhooksController < ApplicationController
  skip_forgery_protection

  def github
    expected = "sha256=" + OpenSSL::HMAC.hexdigest("SHA256", ENV["SECRET"], request.raw_post)
    return head :unauthorized unless Rack::Utils.secure_compare(expected, request.headers["X-Hub-Signature-256"].to_s)

    Shop.process(request.headers["X-GitHub-Delivery"])
    head :ok
  end
end
