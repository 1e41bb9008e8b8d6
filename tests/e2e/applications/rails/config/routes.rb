Rails.application.routes.draw do
  post "github", to: "webhooks#github"
end
